// Tests how codeQ's configuration file and environment variables become Corvo's settings.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readCodeqSettings, withStreams } from "./read-settings.js";
import { codeqDefaults } from "./settings.js";

function withFile(text: string, env: Record<string, string> = {}) {
  const dir = mkdtempSync(join(tmpdir(), "corvo-codeq-"));
  try {
    writeFileSync(join(dir, "codeq.yaml"), text);
    return readCodeqSettings({ CODEQ_CONFIG_PATH: join(dir, "codeq.yaml"), ...env });
  } finally {
    rmSync(dir, { recursive: true });
  }
}

test("variables that other programs have, too, mean nothing without one of codeQ", () => {
  const common = { PORT: "9999", LOG_LEVEL: "debug", ENV: "dev" };
  expect(readCodeqSettings(common)).toEqual({ settings: codeqDefaults, flags: new Map(), notices: [] });
  const { settings, flags } = readCodeqSettings({ ...common, MAX_ATTEMPTS_DEFAULT: "7" });
  expect(settings).toMatchObject({ maxAttemptsDefault: 7, isDevelopment: true });
  expect([...flags]).toEqual([
    ["bind", ":9999"],
    ["log-level", "debug"],
  ]);
});

test("the environment wins over the file, and what cannot be read counts as absent", () => {
  const text = `
port: 8181
redisAddr: kvrocks:6666
backoffPolicy: linear
backoffBaseSeconds: 7
backoffMaxSeconds: nonsense
rateLimit: {producer: {requestsPerMinute: 60, burstSize: 10}}
workerAuthProvider: static
workerAuthConfig: {token: w, eventTypes: ["*"], scopes: ["codeq:claim"]}
identityServiceUrl: https://id.example/
`;
  const { settings, flags, notices } = withFile(text, { BACKOFF_BASE_SECONDS: "9", DEFAULT_LEASE_SECONDS: "-1" });
  expect(flags.get("bind")).toBe(":8181");
  expect(settings).toMatchObject({
    backoffPolicy: "linear",
    backoffBaseSeconds: 9,
    backoffMaxSeconds: 900,
    defaultLeaseSeconds: 300,
    worker: { type: "static", token: "w", subject: "static" },
    producer: { type: "jwks", jwksUrl: "https://id.example/v1/.well-known/jwks.json", issuer: "https://id.example" },
  });
  expect(settings.rateLimit.producer).toEqual({ requestsPerMinute: 60, burstSize: 10 });
  expect(notices).toEqual(["codeQ's setting redisAddr has no effect: Corvo has its own storage"]);
});

test("a configuration of tokens that cannot be read lets nobody in", () => {
  const { settings, notices } = readCodeqSettings({ WORKER_AUTH_PROVIDER: "jwks", WORKER_AUTH_CONFIG: "{}" });
  expect(settings.worker).toEqual({ type: "multi", providers: [] });
  expect(notices).toHaveLength(1);
});

test("the streams have codeQ's ports, others, or none", () => {
  const of = (env: Record<string, string>, port = 8080) => {
    const { workerStream, producerStream } = withStreams(readCodeqSettings(env).settings, { host: "", port });
    return [workerStream?.port, producerStream?.port];
  };
  expect(of({})).toEqual([undefined, undefined]);
  expect(of({ DEFAULT_LEASE_SECONDS: "60" })).toEqual([9091, 9092]);
  expect(of({ DEFAULT_LEASE_SECONDS: "60" }, 0)).toEqual([undefined, undefined]);
  expect(of({ WORKER_STREAM_ADDR: ":7001", PRODUCER_STREAM_ADDR: "off" })).toEqual([7001, undefined]);
});

test("the settings of a cluster become flags: one node founds it, the others join their peers", () => {
  const text = `
port: 8181
raft:
  enabled: true
  bindAddr: ":7000"
  peers: {a: "a.local:7000", b: "b.local:7000", c: "c.local:7000"}
  peerHTTPAddrs: {a: "https://a.example"}
  electionMS: 500
`;
  const own = { bind: ":8181", "raft-bind": ":7000" };
  const founder = withFile(text, { RAFT_SELF_ID: "a", RAFT_BOOTSTRAP: "1" });
  expect(Object.fromEntries(founder.flags)).toEqual({
    ...own,
    ...{ "node-id": "a", "raft-advertise": "a.local:7000", advertise: "https://a.example" },
  });
  expect(founder.notices).toEqual([expect.stringContaining("raft.electionMS has no effect")]);
  expect(Object.fromEntries(withFile(text, { RAFT_SELF_ID: "b" }).flags)).toEqual({
    ...own,
    ...{ "node-id": "b", "raft-advertise": "b.local:7000" },
    ...{ bootstrap: "false", join: "https://a.example,http://c.local:8181" },
  });
  expect([...withFile(text, { RAFT_ENABLED: "false" }).flags.keys()]).toEqual(["bind"]);
});

test("traces go to the port of the collector for HTTP, with codeQ's name and ratio", () => {
  expect(readCodeqSettings({ TRACING_ENABLED: "true" }).flags.size).toBe(0);
  const { flags, settings, notices } = withFile("{tracingEnabled: true, tracingSampleRatio: 0.25}", {
    TRACING_OTLP_ENDPOINT: "collector:4317",
    TRACING_OTLP_INSECURE: "yes",
  });
  expect(flags.get("otel-endpoint")).toBe("http://collector:4318");
  expect(notices).toEqual([expect.stringContaining("http://collector:4318")]);
  expect(settings.tracingVariables).toMatchObject({ OTEL_SERVICE_NAME: "codeq", OTEL_TRACES_SAMPLER_ARG: "0.25" });
  expect(withFile("tracingEnabled: true").flags.get("otel-endpoint")).toBe("https://localhost:4318");
});
