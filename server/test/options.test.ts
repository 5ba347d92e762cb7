import { mkdirSync, writeFileSync } from "node:fs";
import { totalmem } from "node:os";
import { join } from "node:path";
import { systemClock } from "@corvo/protocol";
import { beforeAll, describe, expect, it } from "vitest";
import { pretendPlatform } from "../../tools/testing/pretend-platform.js";
import { codeqDefaults } from "../src/config/codeq/settings.js";
import { environmentName } from "../src/config/flag.js";
import { type GivenFlags, OptionError, resolveServerOptions, serverFlags } from "../src/index.js";
import { temporaryDirectory } from "./harness.js";

const resolve = (given: GivenFlags = {}, env: Record<string, string> = {}) => resolveServerOptions(given, env);

/** Returns the variables without which a flag is rejected. */
const neededFor = ({ name }: { name: string }): Record<string, string> =>
  /^(backup-(endpoint|addressing|interval|retention)|restore-if-empty)$/.test(name)
    ? { CORVO_BACKUP_URL: "s3://acme", CORVO_BACKUP_KEY: "ab".repeat(32) }
    : name === "backup-url"
      ? { CORVO_BACKUP_KEY: "ab".repeat(32) }
      : {};

function complaint(given: GivenFlags, env: Record<string, string> = {}): string {
  try {
    resolve(given, env);
  } catch (thrown) {
    expect(thrown).toBeInstanceOf(OptionError);
    return (thrown as Error).message;
  }
  throw new Error(`${JSON.stringify(given)} was accepted`);
}

let dir: string;
beforeAll(() => {
  dir = temporaryDirectory();
});
function file(name: string, text: string): string {
  const path = join(dir, name);
  writeFileSync(path, text);
  return path;
}

describe("settings", () => {
  it("have defaults", () => {
    expect(resolve()).toEqual({
      clock: systemClock,
      host: "",
      port: 8080,
      dataDir: "data",
      nodeId: "node-1",
      inspect: false,
      shards: 1,
      cluster: {
        bootstraps: true,
        bootstrapsTogether: false,
        expect: 0,
        peerBind: { host: "", port: 9000 },
        peerPortGiven: false,
        peerAddress: "",
        clientUrl: "",
        join: [],
        credential: "",
        authorities: "",
        keys: [],
        timing: { heartbeatMs: 100, electionTimeoutMs: 1000 },
      },
      durable: true,
      logBackend: "segments",
      snapshotThresholdEntries: 4096,
      snapshotLogBytesMin: 8 * 1024 * 1024,
      logSegmentBytes: 24 * 1024 * 1024,
      archiveReserveBytes: 16 * 1024 * 1024,
      pendingMax: 16_384,
      fetchesInFlightMax: 0,
      entryCommandsMax: Number.POSITIVE_INFINITY,
      memoryBytesMax: Math.floor(totalmem() / 2),
      payloadBytesMax: 4_000_000,
      level1PayloadBytesMax: 262_144,
      strictRequests: false,
      sharedFlags: expect.objectContaining({
        retention: "",
        "retention-dead": "",
        "retention-max-bytes": "0",
        "erase-within": "3600000",
      }),
      retentionIntervalMs: 3_600_000,
      streamsOpenMax: 4096,
      framesInFlightMax: 2048,
      framesPerSecondMax: 0,
      idleFetchSleepMs: 100,
      connectionsMax: 10_000,
      socketsPerUseMax: 256,
      eventsKept: 65_536,
      compression: false,
      docs: true,
      shutdownTimeoutMs: 500,
      keyUseIntervalMs: 30_000,
      adminPassword: "",
      sso: {
        issuer: "",
        clientId: "",
        clientSecret: "",
        cliClientId: "",
        audiences: [],
        scopes: "openid profile email",
        groupClaim: "groups",
        roleClaim: "",
        namespaceClaim: "",
        groupRoles: {},
        defaultRole: "",
        sessionMs: 8 * 3_600_000,
        samlHeaders: false,
      },
      insecureOpen: false,
      tracesProtocol: "http/protobuf",
      corsOrigins: [],
      trustedProxies: undefined,
      readView: true,
      webhookAllowPrivate: false,
      webhookTimeoutMs: 10_000,
      tls: undefined,
      rateLimits: { enabled: false, readRps: 2000, readBurst: 4000, writeRps: 1000, writeBurst: 2000 },
      logLevel: "info",
      logFormat: "text",
      codeq: codeqDefaults,
      notices: [],
    });
  });

  it.each([
    [
      { "oidc-issuer-url": "http://id.example" },
      '--oidc-issuer-url: "http://id.example" is not a valid issuer; use an https URL',
    ],
    [{ "oidc-issuer-url": "https://id.example" }, "--oidc-client-id: is required when --oidc-issuer-url is set"],
    [{ "oidc-client-id": "corvo" }, "--oidc-issuer-url: is required when --oidc-client-id is set"],
    [
      { "oidc-group-roles": "ops" },
      '--oidc-group-roles: "ops" is not a valid mapping; use group=role, such as admins=admin',
    ],
    [
      { "oidc-group-roles": "ops=admin@A" },
      '--oidc-group-roles: "admin@A" is not a valid role; use a name such as operator, or operator@acme',
    ],
    [{ "oidc-group-roles": '{"ops":1}' }, '--oidc-group-roles: the roles of the group "ops" must be strings'],
    [{ "oidc-scopes": "email" }, "--oidc-scopes: must contain openid"],
    [{ "saml-header-auth": "true" }, "--saml-header-auth: needs --trusted-proxies"],
  ])("single sign-on: %j is refused", (given, why) => expect(complaint(given)).toContain(why));

  it("reads the roles of groups in both forms", () => {
    const roles = (text: string) => resolveServerOptions({ "oidc-group-roles": text }, {}).sso.groupRoles;
    expect(roles("ops=admin, ops=worker@acme,a=b=readonly")).toEqual({
      ops: ["admin", "worker@acme"],
      "a=b": ["readonly"],
    });
    expect(roles('{"cn=ops,dc=x":["admin"],"all":"readonly"}')).toEqual({
      "cn=ops,dc=x": ["admin"],
      all: ["readonly"],
    });
  });

  it.each([
    ["cors-origins", "x"],
    ["cors-origins", "https://a.example/path"],
    ["cors-origins", "https://a.example https://b.example"],
    ["cors-origins", "null"],
    ["trusted-proxies", "proxy"],
    ["trusted-proxies", "10.0.0.0/33"],
    ["trusted-proxies", "10.0.0.0/8/8"],
    ["trusted-proxies", "::1/129"],
  ])("--%s %s is refused", (name, value) => {
    expect(complaint({ [name]: value })).toMatch(new RegExp(`^--${name}: ".*" is not (an IP address|a valid origin)`));
  });

  it.each([
    [":9090", "", 9090],
    ["127.0.0.1:0", "127.0.0.1", 0],
    ["[::1]:80", "::1", 80],
    ["localhost:65535", "localhost", 65_535],
  ])("--bind %s", (bind, host, port) => {
    expect(resolve({ bind })).toMatchObject({ host, port });
  });

  it.each([
    ["max-memory", "4GiB", { memoryBytesMax: 4 * 1024 ** 3 }],
    ["max-memory", "500 MB", { memoryBytesMax: 500_000_000 }],
    ["max-payload-size", "1KiB", { payloadBytesMax: 1024, level1PayloadBytesMax: 1024 }],
    ["max-payload-size", "0", { payloadBytesMax: 0, level1PayloadBytesMax: 0 }],
    ["retention", "1h30m", { sharedFlags: { retention: "5400000" } }],
    ["retention", "7d", { sharedFlags: { retention: String(168 * 3_600_000) } }],
    ["retention-dead", "1d12h", { sharedFlags: { "retention-dead": String(36 * 3_600_000) } }],
    ["retention-completed", "0s", { sharedFlags: { "retention-completed": "0" } }],
    ["idle-fetch-sleep", "0", { idleFetchSleepMs: 0 }],
    ["durable", "false", { durable: false }],
    ["durable", "0", { durable: false }],
    ["no-compression", "false", { compression: true }],
    ["snapshot-threshold", "10", { snapshotThresholdEntries: 10, snapshotLogBytesMin: 0 }],
    ["snapshot-threshold", "4096", { snapshotThresholdEntries: 4096, snapshotLogBytesMin: 0 }],
    ["snapshot-log-min", "1MiB", { snapshotThresholdEntries: 4096, snapshotLogBytesMin: 1024 * 1024 }],
    ["sqlite-mirror", "false", { readView: false }],
    ["read-view", "false", { readView: false }],
    ["apply-multi-mode", "indexed", { entryCommandsMax: Number.POSITIVE_INFINITY }],
    ["apply-multi-mode", "individual", { entryCommandsMax: 1 }],
  ])("--%s %s", (flag, value, settled) => {
    expect(resolve({ [flag]: value })).toMatchObject(settled);
  });
});

it("--raft-store level is rejected on macOS only", () => {
  pretendPlatform("linux");
  expect(resolve({ "raft-store": "level" }).logBackend).toBe("level");
  pretendPlatform("darwin");
  expect(complaint({ "raft-store": "level" })).toMatch(/^--raft-store: level is not supported on macOS.*use segments/);
  expect(resolve({ "raft-store": "pebble" }).logBackend).toBe("segments");
});

describe("a wrong value is named with its flag", () => {
  const cases: [flag: string, value: string, why: RegExp][] = [
    ["bind", "8080", /use host:port/],
    ["bind", ":99999", /use host:port/],
    ["bind", "a:b:c", /use host:port/],
    ["data-dir", "", /must not be empty/],
    ["node-id", "has space", /"has space" is not a valid name; use 1 to 64/],
    ["node-id", "x".repeat(65), /1 to 64/],
    ["durable", "maybe", /"maybe" is not valid; use true or false/],
    ["raft-store", "sqlite", /"sqlite" is not supported; use one of segments, level/],
    ["raft-shards", "17", /at most 16/],
    ["raft-bind", "9000", /use host:port/],
    ["raft-bind", ":0", /needs a fixed port/],
    ["raft-advertise", ":9000", /other nodes need both/],
    ["advertise", "http://host:8080/path", /must not have a path/],
    ["join", "http://", /is not a valid URL/],
    ["cluster-key", "short", /must be 64 hexadecimal digits/],
    ["rate-limit-enabled", "perhaps", /is not valid; use true or false/],
    ["log-level", "loud", /debug, info, warn, error/],
    ["log-format", "xml", /text, json/],
    ["stream-max-inflight", "0", /at least 1, but is 0/],
    ["events-kept", "ten", /"ten" is not a whole number/],
    ["max-connections", "1.5", /not a whole number/],
    ["retention", "1w", /"1w" is not a duration like 500ms, 30s or 1h30m/],
    ["retention", "90", /not a duration/],
    ["retention", "1ms", /at least 1000 ms/],
    ["shutdown-timeout", "-1s", /shutdown-timeout/],
    ["max-payload-size", "1 potato", /not a size like 262144, 256KiB or 4GiB/],
    ["max-payload-size", "16MiB", /must be at most 16000000 bytes, but is 16MiB/],
    ["max-memory", "6MiB", /6291456 bytes is too little.*use at least 12MiB/],
    ["log-segment-size", "1", /at least 65536/],
  ];

  it.each(cases)("--%s %j", (flag, value, why) => {
    const message = complaint({ [flag]: value });
    expect(message).toMatch(new RegExp(`^--${flag}: `));
    expect(message).toMatch(why);
  });

  it.each(cases.filter(([, value]) => value !== ""))("the same from the environment: %s %j", (flag, value, why) => {
    const of = serverFlags.find((each) => each.name === flag);
    expect(complaint({}, { [environmentName(of as (typeof serverFlags)[number])]: value })).toMatch(why);
  });

  it("the ports of all shards for other nodes", () => {
    const four = { "raft-shards": "4" };
    expect(complaint({ ...four, "raft-bind": ":65533" })).toMatch(
      /^--raft-bind: .* the highest possible port is 65535/,
    );
    expect(complaint({ ...four, "raft-bind": ":9000", bind: ":9003" })).toContain("9000 to 9003, but --bind uses one");
    resolve({ ...four, "raft-bind": ":9000", bind: ":9004" });
    resolve({ ...four, bind: ":9003" }); // without other nodes they do not open
  });

  it("the memory that all shards need", () => {
    expect(complaint({ "raft-shards": "4", "max-memory": "47MiB" })).toMatch(/^--max-memory: .*use at least 48MiB/);
    resolve({ "raft-shards": "4", "max-memory": "48MiB" });
  });

  it("every flag that takes no free text refuses nonsense", () => {
    for (const flag of serverFlags) {
      if (flag.kind === "text" && !flag.oneOf) continue;
      expect(complaint({ [flag.name]: "¿nonsense?" })).toContain(`--${flag.name}: `);
    }
  });

  it("every bound is kept exactly", () => {
    const unit = { duration: "ms", bytes: "", int: "", text: "", bool: "" };
    for (const flag of serverFlags) {
      if (flag.min !== undefined) {
        resolve({ [flag.name]: `${flag.min}${unit[flag.kind]}` }, neededFor(flag));
        if (flag.min > 0) expect(complaint({ [flag.name]: `${flag.min - 1}${unit[flag.kind]}` })).toContain("at least");
      }
      if (flag.max !== undefined) {
        resolve({ [flag.name]: `${flag.max}${unit[flag.kind]}` }, neededFor(flag));
        expect(complaint({ [flag.name]: `${flag.max + 1}${unit[flag.kind]}` })).toContain("at most");
      }
    }
  });
});

describe("empty values", () => {
  it.each(["admin-password", "insecure-open", "data-dir", "join", "tls-cert", "tls-client-ca", "oidc-issuer-url"])(
    "%s cannot be empty in a flag, a variable or the file",
    (name) => {
      const variable = environmentName(serverFlags.find((flag) => flag.name === name)!);
      const error = `--${name}: must not be empty`;
      expect(complaint({ [name]: "" })).toContain(error);
      expect(complaint({ [name]: " " })).toContain(`--${name}`);
      expect(complaint({}, { [variable]: "" })).toContain(`(from ${variable})`);
      expect(complaint({ config: file("blank.yaml", `${name}: ""`) })).toContain(error);
    },
  );

  it("the file's name cannot be empty", () => {
    expect(complaint({ config: "" })).toContain("--config: must not be empty");
    expect(complaint({}, { CORVO_CONFIG: "" })).toContain("CORVO_CONFIG");
  });

  it("the harmless empty values of Corvo 0.3 are accepted", () => {
    const names =
      "admin-password join discover discover-dns-name raft-advertise otel-endpoint oidc-issuer-url oidc-client-id license-key";
    const given = Object.fromEntries(names.split(" ").map((name) => [name, ""]));
    expect(resolve({ ...given, bootstrap: "true" }, { CORVO_ADMIN_PASSWORD: "p" }).adminPassword).toBe("p");
  });
});

describe("where a value comes from", () => {
  it("flag before environment before file before default", () => {
    const config = file("order.yaml", "node-id: from-file\nlog_level: warn\nmax-connections: 5\n");
    expect(resolve({ config })).toMatchObject({
      nodeId: "from-file",
      logLevel: "warn",
      connectionsMax: 5,
      eventsKept: 65_536,
    });
    const env = { CORVO_CONFIG: config, CORVO_NODE_ID: "from-env", CORVO_LOG_LEVEL: "" };
    expect(resolve({}, env)).toMatchObject({ nodeId: "from-env", logLevel: "warn", connectionsMax: 5 });
    expect(resolve({ "node-id": "from-flag" }, env)).toMatchObject({ nodeId: "from-flag", logLevel: "warn" });
    expect(resolve({ "log-level": "info" }, env).logLevel).toBe("info");
  });

  it("a node either bootstrap a cluster or join one", () => {
    expect(resolve({ join: "a:8080, https://b" }).cluster).toMatchObject({
      join: ["http://a:8080", "https://b"],
      peerPortGiven: true,
    });
    expect(resolve({ bootstrap: "false", join: "a:8080" }).cluster.join).toEqual(["http://a:8080"]);
    expect(resolve({ bootstrap: "false" }).cluster).toMatchObject({ bootstraps: false, join: [], peerPortGiven: true });
    expect(complaint({ bootstrap: "true", join: "a:8080" })).toMatch(/either bootstrap a cluster or join one/);
    const timing = { "raft-heartbeat-interval": "50ms", "raft-election-timeout": "600ms" };
    expect(resolve(timing).cluster.timing).toEqual({ heartbeatMs: 50, electionTimeoutMs: 600 });
    expect(complaint({ ...timing, "raft-heartbeat-interval": "200ms" })).toMatch(
      /lower --raft-heartbeat-interval to 120ms/,
    );
    const discover = { discover: "dns", "discover-dns-name": "nodes", "cluster-key": "ab".repeat(32) };
    expect(resolve(discover).cluster).toMatchObject({ discover: "nodes", expect: 3, bootstrapsTogether: true });
    expect(resolve({ join: "a,b,c", expect: "3" }).cluster.bootstrapsTogether).toBe(true);
    expect(resolve({ join: "a,b,c" }).cluster.bootstrapsTogether).toBe(false);
    expect(resolve({ join: "a", expect: "3" }).cluster.bootstrapsTogether).toBe(false);
    expect(complaint({ join: "a,b,c", expect: "2" })).toMatch(/use --expect 3/);
    expect(resolve({ ...discover, join: "a:8080" }).cluster.discover).toBeUndefined();
    expect(complaint({ ...discover, "cluster-key": "" })).toMatch(/--cluster-key.*openssl/);
    expect(complaint({ ...discover, "discover-dns-name": "" })).toMatch(/--discover-dns-name/);
    expect(complaint({ ...discover, discover: "mdns" })).toMatch(/use dns/);
    expect(resolve({}, { CORVO_API_KEY: "k", CORVO_ADMIN_PASSWORD: "p" }).cluster.credential).toBe("k");
    expect(resolve({}, { CORVO_ADMIN_PASSWORD: "p" }).cluster.credential).toBe("p");
  });

  it("every flag has a name in the environment and in the file", () => {
    const values: Record<string, string> = { text: "x", bool: "true", int: "100", duration: "2s", bytes: "1MiB" };
    const special: Record<string, string> = {
      bind: ":1",
      "health-bind": ":2",
      "raft-bind": ":1",
      "raft-advertise": "host:1",
      "cluster-key": "5".repeat(64),
      discover: "", // dns needs other flags, too
      expect: "5",
      "backup-url": "s3://acme",
      "backup-endpoint": "http://host",
      "backup-retention": "1h",
      inspect: "false",
      "raft-shards": "4",
      "events-kept": "2048",
      "max-memory": "1GiB",
      "cors-origins": "https://a.example",
      "trusted-proxies": "10.0.0.0/8",
      // Need files that fit together: tls.system.test.ts.
      "tls-cert": "",
      "tls-key": "",
      "tls-client-ca": "",
      // Need each other.
      "oidc-issuer-url": "",
      "oidc-client-id": "",
      "saml-header-auth": "false",
      "oidc-scopes": "openid",
      "oidc-group-roles": "ops=admin",
      "oidc-session": "1h",
      "raft-heartbeat-interval": "50ms",
    };
    for (const flag of serverFlags) {
      const value = special[flag.name] ?? flag.oneOf?.[0] ?? (flag.max === 1 ? "1" : values[flag.kind]);
      if (value === "") continue;
      const given = resolve({ [flag.name]: value }, neededFor(flag));
      expect(resolve({}, { ...neededFor(flag), [environmentName(flag)]: value })).toEqual(given);
      expect(
        resolve({ config: file("one.yaml", `${flag.name}: ${JSON.stringify(value)}\n`) }, neededFor(flag)),
      ).toEqual(given);
    }
  });

  it("files that cannot be used are named", () => {
    expect(complaint({ config: join(dir, "none.yaml") })).toContain("does not exist");
    mkdirSync(join(dir, "folder.yaml"));
    expect(complaint({ config: join(dir, "folder.yaml") })).toMatch(/^--config: .*folder\.yaml/);
    expect(complaint({ config: file("bad.yaml", "a: [") })).toContain("is not valid YAML");
    expect(complaint({ config: file("list.yaml", "- bind") })).toContain("must be a YAML mapping");
    expect(complaint({ config: file("text.yaml", "bind") })).toContain("must be a YAML mapping");
    expect(complaint({ config: file("unknown.yaml", "binde: :1") })).toContain('unknown setting "binde"');
    expect(complaint({ config: file("nested.yaml", "bind: {host: a}") })).toContain('"bind"');
    expect(complaint({ config: file("wrong.yaml", "retention: 1w") })).toMatch(
      /^--retention: .*"1w" is not a duration.*wrong\.yaml/,
    );
    expect(resolve({ config: file("empty.yaml", "# nothing\n") }).nodeId).toBe("node-1");
  });

  it("says where a wrong value came from", () => {
    expect(complaint({}, { CORVO_RETENTION: "1w" })).toMatch(/CORVO_RETENTION/);
  });

  it("names every wrong value, not only the first", () => {
    expect(complaint({ bind: "x", retention: "1w" }, { CORVO_DURABLE: "perhaps" }).split("\n")).toEqual([
      '--bind: "x" is not a valid address; use host:port or :port',
      '--durable: "perhaps" is not valid; use true or false (from CORVO_DURABLE)',
      '--retention: "1w" is not a duration like 500ms, 30s or 1h30m',
    ]);
  });

  it("what is accepted without effect is said once, and only when it is given", () => {
    expect(resolve({ "license-key": "k", "raft-store": "pebble" }).notices).toEqual([
      "--license-key is accepted and has no effect: all features are free",
      "--raft-store pebble is an alias of segments",
    ]);
  });
});
