import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { environment, folder, prepare } from "../../sdks/python/environment.mjs";
import { serveInRealTime, temporaryDirectory } from "../../server/test/harness.js";
import { proving } from "../../tools/scale.js";

const root = fileURLToPath(new URL("../..", import.meta.url));
const guide = readFileSync(`${root}/docs/go-and-python.md`, "utf8");
const server = await serveInRealTime();

// The first run downloads and compiles packages, which takes minutes.
it.each(["Go", "Python"])(
  "the guide's lines for %s start a worker that does a job",
  async (language) => {
    let lines = new RegExp(`\\n## ${language}\\n[^]*?\`\`\`\\n([^]*?)\`\`\``).exec(guide)![1];
    let env: NodeJS.ProcessEnv = { ...process.env, PYTHONDONTWRITEBYTECODE: "1" };
    if (language === "Python" && !proving) {
      // Only a proof installs the newest packages from PyPI. Here the last line runs in the environment of the SDK's tests.
      await prepare();
      lines = `ln -s "${folder}" venv\n${lines.trim().split("\n").at(-1)}`;
      env = environment();
    }
    const shell = spawn("bash", ["-euc", lines], {
      cwd: temporaryDirectory(),
      detached: true, // a group of its own, which gets the signal as at Ctrl-C
      env: { ...env, CORVO: root, CORVO_SERVER: server.url },
      stdio: ["ignore", "pipe", "pipe"],
    });
    const ended = new Promise((resolve) => shell.once("close", resolve));
    const output: string[] = [];
    const id = new Promise<string | undefined>((resolve) => {
      for (const stream of [shell.stdout, shell.stderr])
        createInterface({ input: stream }).on("line", (line) => {
          output.push(line);
          const done = /finished (job_\w+)/.exec(line);
          if (done) resolve(done[1]);
        });
      void ended.then(() => resolve(undefined));
    });
    const job = await fetch(`${server.url}/api/v1/jobs/${await id}`);
    expect(await job.json(), output.join("\n")).toMatchObject({ state: "completed", result: { sent: true } });
    process.kill(-shell.pid!, "SIGTERM");
    await ended;
  },
  900_000,
);
