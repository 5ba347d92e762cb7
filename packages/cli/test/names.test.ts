// Checks how people find a command: the overview, the help of each noun, and the hints for other words.
import { expect, test } from "vitest";
import { commands } from "../src/commands/index.js";
import { isGroup, leaves, taughtWords } from "../src/core/command.js";
import { fakeCli } from "./support/fake-server.js";
import { jobA } from "./support/usual-responses.js";

const { corvo } = fakeCli();
const legacyNames = leaves(commands).flatMap(({ spec }) => spec.legacyName ?? []);

test("the overview fits on one screen, and names every taught first word but no legacy name", async () => {
  const { code, out } = await corvo("--help");
  const lines = out.trimEnd().split("\n");
  expect(code).toBe(0);
  expect(lines.length).toBeLessThanOrEqual(40);
  expect(lines.filter((line) => line.length > 100)).toEqual([]);
  const [, everyday, more] = /Everyday commands:\n(.*)\nMore commands:\n(.*?)\n\n/s.exec(out)!;
  const named = [...everyday.match(/(?<=^ {2})\S+/gm)!, ...more.match(/(?<= )[a-z-]+/g)!];
  const taught = taughtWords(commands).map(({ name }) => name);
  expect(named.sort()).toEqual(taught.sort());
  expect(new Set([...taught, ...legacyNames]).size).toBe(taught.length + legacyNames.length);
  for (const same of [[], ["help"], ["-h"], ["-n", "acme", "help"]]) expect((await corvo(same)).out).toBe(out);
});

test("the help of a noun lists all of its commands", async () => {
  for (const { name, subcommands } of commands.filter(isGroup)) {
    const { out } = await corvo(`help ${name}`);
    for (const verb of subcommands) expect(out).toContain(`\n  ${verb.name} `);
  }
});

test("every command of Corvo 0.3 still has its name", async () => {
  const names =
    "version enqueue inspect retry cancel hold approve reject replay iterations held move delete queues pause resume clear drain destroy search bulk status workers usage budget approval-policy cache seed completion";
  for (const name of names.split(" "))
    expect([name, await corvo(`${name} --help`)]).toMatchObject([
      name,
      { code: 0, out: expect.stringContaining("Examples:") },
    ]);
});

test("all names of a command run it, and its help and errors use the taught one", async () => {
  for (const line of ["queue pause", "pause", "-n default pause"]) {
    expect((await corvo(`${line} emails.send`)).out).toBe("Queue emails.send paused\n");
    expect((await corvo(`${line} --help`)).out).toContain("Usage: corvo queue pause [options]");
    expect((await corvo(`${line} --bad`)).err).toContain("corvo queue pause --help");
  }
  for (const line of ["inspect", "job show", "job inspect"]) {
    expect((await corvo(`${line} ${jobA}`)).out).toContain(jobA);
    expect((await corvo(`${line} --help`)).out).toContain("Usage: corvo inspect [options]");
  }
});

test.each([
  ["fetch q", "did you mean corvo job fetch?"],
  ["concurrency q 5", "did you mean corvo queue set-concurrency?"],
  ["queue concurrency q 5", "did you mean corvo queue set-concurrency?"],
  ["schedules", "did you mean corvo schedule?"],
  ["keys create ci", "did you mean corvo key?"],
  ["keys --help", "did you mean corvo key?"],
  ["help workflows", "did you mean corvo job waiting-steps?"],
  ["help outpt", "did you mean corvo help output?"],
  ["--server http://x enqeue", "did you mean corvo enqueue?"],
  ["context add prod", "did you mean corvo context set?"],
  ["backup corvo.backup", "use one of: create, list, verify, restore"],
])("corvo %s fails with the hint: %s", async (line, hint) => {
  expect(await corvo(line)).toMatchObject({ code: 2, out: "", err: expect.stringContaining(hint) });
});
