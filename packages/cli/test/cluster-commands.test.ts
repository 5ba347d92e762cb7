import { expect, test } from "vitest";
import { fakeCli } from "./support/fake-server.js";
import { jobA, jobB } from "./support/usual-responses.js";

const { server, corvo } = fakeCli();

test("cluster status says which node leads which shard, its load, and which shard has no leader", async () => {
  const nodes = ["a", "b"].map((id) => ({ id, address: `${id}:9000`, voter: true }));
  const groups = ["a", "b", "a", ""].map((leader_id, shard) => ({
    shard,
    leader_id,
    events_per_second: 40.2 * shard,
    live_jobs: 7,
    namespaces: [["default"], [..."abcdefg"], ["acme", "shop"], []][shard],
  }));
  server.on("GET /api/v1/cluster/status", 200, { state: "Leader", leader_id: "a", nodes, groups });
  const { out } = await corvo("cluster status");
  expect(out).toContain("shard 3 has no leader\n");
  expect(out).toMatch(/^a +- +yes +yes +0, 2 /m);
  expect(out).toMatch(/^b +- +yes +yes +1 /m);
  expect(out).toMatch(
    /^SHARD +LEADER +EVENTS\/S +LIVE JOBS +NAMESPACES\n0 +a +0 +7 +default\n1 +b +40 +7 +a, b, c, d, e and 2 more\n2 +a +80 +7 +acme, shop\n3 +- +121 +7 +-$/m,
  );
  server.on("GET /api/v1/cluster/status", 200, { state: "Leader", leader_id: "a", nodes });
  expect((await corvo("cluster status")).out).not.toContain("SHARD");
});

test("namespace list shows each namespace's shard and leader, if there are several shards", async () => {
  expect((await corvo("namespace list")).out).not.toContain("SHARD");
  const created_at = "1970-01-01T00:00:00Z";
  server.on("GET /api/v1/namespaces", 200, [
    { name: "acme", created_at, shard: 1 },
    { name: "default", created_at, shard: 0, leader_id: "a" },
  ]);
  expect((await corvo("namespace list")).out).toMatch(/^NAMESPACE +SHARD +LEADER .*\nacme +1 +- .*\ndefault +0 +a /);
});

test("an admin of several shards is told that an overview covers only the namespace default", async () => {
  const showsNote = async (line: string): Promise<boolean> => {
    const { out, err, code } = await corvo(line, { tty: true });
    expect(code, err).toBe(0);
    return /only (the (queues of the )?)?namespace default/.test(out + err);
  };
  const lines = ["status", "queues", "workers", "schedule list", "list"];
  for (const line of lines) expect(await showsNote(line), line).toBe(false);
  const groups = ["default", "acme"].map((name, shard) => ({ shard, leader_id: "a", namespaces: [name] }));
  server.on("GET /api/v1/cluster/status", 200, { state: "Leader", leader_id: "a", nodes: [], groups });
  for (const line of lines) {
    expect(await showsNote(line), line).toBe(true);
    expect(await showsNote(`${line} --namespace acme`), line).toBe(false);
  }
});

test("cluster status fails without a leader, and says what to do", async () => {
  const statusWith = (reachable: boolean, more = {}, flags = "") => {
    const nodes = ["a", "b", "c"].map((id) => ({ id, voter: true, reachable: id === "a" || reachable }));
    server.on("GET /api/v1/cluster/status", 200, { state: "Follower", leader_id: "", nodes, ...more });
    return corvo(`cluster status${flags}`);
  };
  const alone = await statusWith(false);
  expect(alone.code).toBe(6);
  expect(alone.out).toMatch(/^no leader, 1 of 3 voters answer; 1 more is needed for a majority\nStart b, c, or check/);
  const electing = await statusWith(true);
  expect(electing.code).toBe(6);
  expect(electing.out).toMatch(/^no leader, 3 of 3 voters answer\nAn election takes/);
  expect((await statusWith(true, {}, " -o json")).code).toBe(6);
  expect((await statusWith(true, { leader_id: "a", groups: [{ shard: 1, leader_id: "" }] })).code).toBe(6);
  expect((await statusWith(true, { leader_id: "a" })).code).toBe(0);
});

test("cluster status --wait waits until a node that is behind has caught up", async () => {
  let requests = 0;
  server.onCall("GET /api/v1/cluster/status", (_seen, response) => {
    const isBehind = ++requests < 3;
    const nodes = ["a", "b"].map((id) => ({ id, voter: true, reachable: true, behind: id === "b" && isBehind }));
    response.end(JSON.stringify({ state: "Leader", leader_id: "a", nodes }));
  });
  expect((await corvo("cluster status --wait")).code).toBe(0);
  expect(requests).toBe(3);
});

test("cluster status says how long the syncs of each node take", async () => {
  const nodes = [{ id: "a", sync_p99_us: 1840 }, { id: "b" }].map((node) => ({ ...node, address: "x", voter: true }));
  server.on("GET /api/v1/cluster/status", 200, { state: "Leader", leader_id: "a", nodes });
  expect((await corvo("cluster status")).out).toMatch(/LAG +SYNC P99 .*\na .* 0 +1\.8ms +x .*\nb .* 0 +- +x /);
});

test("cluster status shows the progress of a copy", async () => {
  const nodes = [{ id: "b", reachable: true, copied_bytes: 20 * 2 ** 20, copy_total_bytes: 50 * 2 ** 20 }];
  server.on("GET /api/v1/cluster/status", 200, { state: "Leader", leader_id: "a", nodes });
  expect((await corvo("cluster status")).out).toMatch(/b is copying the leader's data: 20.* of about 50/);
});

test("cluster status says the engine level, and during an upgrade what each node knows", async () => {
  const lastLine = async (...known: number[]) => {
    const nodes = known.map((engine_level_max, i) => ({ id: "ab"[i], address: "x", voter: true, engine_level_max }));
    server.on("GET /api/v1/cluster/status", 200, { state: "Leader", leader_id: "a", nodes, engine_level: 1 });
    return (await corvo("cluster status")).out.trimEnd().split("\n").at(-1);
  };
  expect(await lastLine(1, 1)).toBe("engine level 1");
  expect(await lastLine(2, 1)).toMatch(/^engine level 1; a knows 2, b knows 1\. It rises/);
});

test("a stale read is printed as usual, with one warning on stderr", async () => {
  const fresh = await corvo("queues -o json");
  expect(fresh.err).toBe("");
  server.onCall("GET /api/v1/queues", (_seen, response) => {
    response.writeHead(200, { "Corvo-Stale": "true" }).end(fresh.out);
  });
  const warning = `warning: stale read: ${server.url} cannot reach a leader, so its response may be out of date\n`;
  expect(await corvo("queues -o json")).toMatchObject({ code: 0, out: fresh.out, err: warning });
  expect((await corvo("queues -q")).err).toBe(warning);
});

test("a command with several stale answers warns once", async () => {
  for (const id of [jobA, jobB])
    server.onCall(`GET /api/v1/jobs/${id}`, (_seen, response) => {
      response.writeHead(200, { "Corvo-Stale": "true" }).end(JSON.stringify({ id, queue: "q", state: "dead" }));
    });
  const { err } = await corvo(`inspect ${jobA} ${jobB} -o json`);
  expect(server.seen).toHaveLength(2);
  expect(err.match(/stale read/g)).toHaveLength(1);
});
