import { expect, test } from "vitest";
import { commands } from "../src/commands/index.js";
import { leaves } from "../src/core/command.js";
import { fakeCli } from "./support/fake-server.js";
import { runCli, type Surroundings } from "./support/run-cli.js";

const { server, corvo } = fakeCli();

test("server, bench and verify are loaded only when used and get their arguments", async () => {
  const given: unknown[] = [];
  const serverFlags = [
    { name: "bind", kind: "text", default: ":8080", description: "address" },
    { name: "durable", kind: "bool", default: "true", description: "fsync before every answer" },
    {
      name: "raft-bind",
      kind: "text",
      default: ":9000",
      description: "address for other nodes",
      ignored: "there are none",
    },
    { name: "log-level", kind: "text", default: "info", description: "debug, info, warn or error" },
    { name: "archive-reserve", kind: "bytes", default: "16MiB", description: "reserved space", hidden: true },
  ] as const;
  const load: Surroundings["load"] = {
    server: async () => ({
      resolveServerOptions: () => expect.unreachable(),
      serverFlags,
      runServer: async (flags) => {
        given.push(flags);
        return flags.bind === ":1" ? 1 : 0;
      },
    }),
    bench: async () => ({
      runBench: async (argv) => {
        given.push(argv);
        return 1;
      },
    }),
  };
  expect(await corvo("server --bind :9090 --durable=false --config c.yaml", { load })).toMatchObject({ code: 0 });
  expect((await corvo("--log-level debug server --durable --bind=:1", { load })).code).toBe(1);
  expect(await corvo("server --bnid x", { load })).toMatchObject({
    code: 2,
    err: "error: unknown flag --bnid\nhint:  did you mean --bind?   ·   corvo server --help\n",
  });
  expect((await corvo("server data", { load })).code).toBe(2);
  expect((await corvo("server --help", { load })).out).not.toContain("archive-reserve");
  expect((await corvo("server --bind", { load })).err).toContain(
    "--bind needs a value\nhint:  for example --bind :8080",
  );
  const help = (await corvo("server --help", { load })).out;
  expect(help).toMatch(/^Examples:\n {2}corvo server\n/);
  expect(help).toContain("--bind <text>       address (default: :8080)");
  expect(help).toMatch(
    /without effect in this version:\n {2}--raft-bind <text> {2}address for other nodes \(default: :9000\) Ignored, because there are none\.\n$/,
  );
  expect((await corvo("--api-key k bench --jobs 10 --server http://x --help", { load })).code).toBe(1);
  expect(given).toEqual([
    { bind: ":9090", durable: "false", config: "c.yaml" },
    { "log-level": "debug", durable: "true", bind: ":1" },
    ["--server", server.url, "--api-key", "k", "--jobs", "10", "--server", "http://x", "--help"],
  ]);
});

test("bench uses the namespace and the context, wherever their flags are", async () => {
  const contexts = {
    test: { server: "http://test", api_key: "k", namespace: "acme" },
    prod: { server: "http://prod", production: true },
    view: { server: "http://prod", read_only: true },
  };
  const bench = async (line: string) => {
    let given = "";
    const runBench = async (argv: readonly string[]) => {
      given = argv.join(" ");
      return 0;
    };
    const files = { "/h/.config/corvo/config.yaml": JSON.stringify({ current: "test", contexts }) };
    const load = { server: () => expect.unreachable(), bench: async () => ({ runBench }) };
    const { err } = await runCli(line.split(" "), { env: { HOME: "/h" }, files, load });
    return given || err;
  };
  expect(await bench("bench")).toBe("--server http://test --api-key k --namespace acme");
  expect(await bench("-n globex -o json bench")).toBe(
    "--server http://test --api-key k --namespace globex --output json",
  );
  expect(await bench("bench --server http://other")).toBe("--server http://other");
  expect(await bench("--context prod bench")).toContain("is marked as production");
  expect(await bench("bench --context prod -y")).toBe("--server http://prod --context prod -y");
  expect(await bench("bench --context view")).toContain("context view is read-only");
  expect(await bench("--context view bench --help")).toBe("--help");
  expect(await bench("--ca-cert ca.pem bench")).toContain("does not support --ca-cert");
});

test("version", async () => {
  expect((await runCli(["version"])).out).toMatch(/^corvo \S+ \(commit: \S+, built: \S+\)\n$/);
  expect((await runCli(["--version"])).out).toMatch(/^corvo /);
  expect(JSON.parse((await runCli(["version", "-o", "json"])).out)).toHaveProperty("version");
});

test("completion scripts name every command", async () => {
  for (const shell of ["bash", "zsh", "fish"]) {
    const { code, out } = await runCli(["completion", shell]);
    expect(code).toBe(0);
    for (const { path } of leaves(commands)) for (const word of path) expect(out).toContain(word);
  }
  expect((await runCli(["completion", "tcsh"])).code).toBe(2);
});

test("every command has a help with three examples", async () => {
  for (const { path, spec } of leaves(commands)) {
    expect([path, spec.examples.length >= 3]).toEqual([path, true]);
    if (spec.raw) continue;
    const { code, out } = await corvo([...path, "--help"]);
    expect([path, code, out.includes("\nExamples:\n  ")]).toEqual([path, 0, true]);
  }
});

test("help of one command, whole", async () => {
  expect((await corvo("help queue set-throttle")).out).toMatchSnapshot();
  expect((await corvo("help context set")).out).toMatchSnapshot();
  expect((await corvo("context")).err).toContain("corvo context use prod");
});
