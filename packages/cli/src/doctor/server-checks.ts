import { exitCodes, Failure } from "../failure.js";
import type { Session } from "../session.js";
import type { Shard, ShardedStatus } from "../shards.js";
import { shortDuration } from "../time.js";
import { type Finding, fail, ok, warn } from "./finding.js";

/** Above this, times in tables and logs are misleading. `Date` in a response has a precision of one second. */
const clockMsMax = 2_000;
/** Typical maximum for a server nearby. */
const slowMs = 500;
/** A disk with slower syncs delays all writers. */
const slowSyncMs = 20;

/** All checks that need the server. `reached`: false if it does not respond; then the other checks are skipped. */
export async function serverChecks(
  session: Session,
  version: string,
): Promise<{ findings: Finding[]; reached: boolean }> {
  const findings: Finding[] = [];
  const reached = await reach(session, version, findings);
  if (!reached) return { findings, reached };
  for (const check of [access, cluster, disk]) findings.push(...(await check(session)));
  return { findings, reached };
}

/** Requests the version: reachability, latency, version and clock from one response. */
async function reach(session: Session, version: string, findings: Finding[]): Promise<boolean> {
  const { io, client } = session;
  const startMs = io.nowMs();
  try {
    const response = await client.stream("GET", "/api/v1/info");
    const tookMs = io.nowMs() - startMs;
    let body = "";
    for await (const chunk of response) body += String(chunk);
    const latency = `${client.server} answers in ${shortDuration(tookMs)}`;
    findings.push(
      tookMs > slowMs ? warn("server", latency, "a slow network, or a busy server: corvo top") : ok("server", latency),
    );
    findings.push(versions(JSON.parse(body) as { server_version?: string }, version));
    findings.push(clock(response.headers.date, startMs + tookMs / 2));
    return true;
  } catch (error) {
    if (error instanceof SyntaxError)
      findings.push(
        fail(
          "server",
          `what answers at ${client.server} is not Corvo`,
          "check --server, CORVO_SERVER and corvo context list",
        ),
      );
    else if (error instanceof Failure)
      findings.push(fail("server", error.message, error.hint ?? "check --server and CORVO_SERVER"));
    else throw error;
    return false;
  }
}

function versions({ server_version: serverVersion = "" }: { server_version?: string }, clientVersion: string): Finding {
  const of = (text: string): string => text.split(".").slice(0, 2).join(".");
  if (serverVersion === "")
    return warn("version", "the server does not say which version it is", "is it Corvo? check --server");
  if (of(serverVersion) === of(clientVersion))
    return ok("version", `server ${serverVersion}, this program ${clientVersion}`);
  return warn(
    "version",
    `the server is ${serverVersion}, this program ${clientVersion}`,
    "take the same version of both: what one of them does not know is refused",
  );
}

function clock(date: string | undefined, hereMs: number): Finding {
  const there = Date.parse(date ?? "");
  if (Number.isNaN(there)) return warn("clock", "the server's answer has no date", "a proxy in between takes it away");
  // The header is truncated to seconds, so half a second is added.
  const apartMs = there + 500 - hereMs;
  if (Math.abs(apartMs) <= clockMsMax) return ok("clock", "this machine's and the server's agree");
  const words = `the server's clock is ${shortDuration(Math.abs(apartMs))} ${apartMs > 0 ? "ahead of" : "behind"} this machine's`;
  return warn("clock", words, "let both follow NTP: scheduled times are the server's");
}

/** Who the caller is, and whether the server requires authentication. */
async function access(session: Session): Promise<Finding[]> {
  try {
    const who = JSON.parse((await session.client.call("GET", "/api/v1/auth/whoami")).text) as {
      principal: string;
      role: string;
      namespace: string;
      open?: boolean;
    };
    if (who.open)
      return [
        warn(
          "access",
          "no key exists yet: every caller that the server admits is admin",
          "corvo keys create admin --role admin",
        ),
      ];
    return [ok("access", `signed in as ${who.principal} (${who.role}) in namespace ${who.namespace}`)];
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    if (error.exitCode === exitCodes.notAllowed)
      return [fail("access", error.message, "--api-key, CORVO_API_KEY or corvo login")];
    return [warn("access", error.message, error.hint ?? "corvo auth status")];
  }
}

interface ClusterStatus extends ShardedStatus {
  status?: string;
  state?: string;
  leader_id?: string;
  raft_nosync?: boolean;
  live_jobs?: number;
  nodes?: { id: string; reachable?: boolean }[];
}

async function cluster(session: Session): Promise<Finding[]> {
  const status = await asked<ClusterStatus>(session, "/api/v1/cluster/status");
  if ("finding" in status) return [status.finding("cluster")];
  const { status: health, leader_id: leader, raft_nosync: unsafe, live_jobs: live = 0 } = status.value;
  const silent = (status.value.nodes ?? []).filter(({ reachable }) => reachable === false).map(({ id }) => id);
  const findings: Finding[] = [];
  if (!leader)
    findings.push(
      fail(
        "cluster",
        "there is no leader: nothing is taken or handed out",
        "is a majority of the nodes running? Their logs say why not",
      ),
    );
  else if (health === "read_only")
    findings.push(
      fail(
        "cluster",
        "the server's disk is full: new jobs are refused",
        "free space; fetch, ack, cancel and delete still work",
      ),
    );
  else if (silent.length > 0)
    findings.push(
      warn("cluster", `no answer from ${silent.join(", ")}`, "corvo cluster status; start what has stopped"),
    );
  else if (health !== undefined && health !== "healthy")
    findings.push(warn("cluster", `the server is ${health}`, "try again in a moment"));
  else findings.push(ok("cluster", `healthy, ${leader} leads, ${live.toLocaleString("en-US")} live jobs`));
  if (status.value.groups?.length) findings.push(shards(status.value.groups));
  if (unsafe)
    findings.push(
      warn(
        "durability",
        "responses do not wait for the disk; a power failure loses the last writes",
        "start it without --durable=false",
      ),
    );
  return findings;
}

/** Whether every shard has a leader, and whether the namespaces spread the load. */
function shards(groups: readonly Shard[]): Finding {
  const leaderless = groups.filter(({ leader_id }) => leader_id === "").map(({ shard }) => shard);
  if (leaderless.length > 0)
    return fail(
      "shards",
      `there is no leader for shard ${leaderless.join(", ")}, so the namespaces there accept no changes`,
      "corvo cluster status; check that the nodes reach each other on the peer port of every shard",
    );
  const counts = groups.map(({ namespaces = [] }) => namespaces.length).filter((count) => count > 0);
  const total = counts.reduce((sum, count) => sum + count, 0);
  if (counts.length > 1) return ok("shards", `${total} namespaces use ${counts.length} of the ${groups.length} shards`);
  const cause = total > 1 ? "all namespaces are in the same one" : "only one namespace";
  return warn(
    "shards",
    `the server has ${groups.length} shards but ${cause}, so one shard does all the work`,
    "give each application a namespace of its own (corvo namespaces create NAME), or run a server with one shard",
  );
}

/** Average duration of a log sync, for which every write waits. */
async function disk(session: Session): Promise<Finding[]> {
  const metrics = await asked<string>(session, "/api/v1/metrics", (text) => text);
  if ("finding" in metrics) return [];
  const value = (name: string): number =>
    Number(new RegExp(`^${name}(?:\\{[^}]*\\})? ([0-9.e+-]+)$`, "m").exec(metrics.value)?.[1] ?? Number.NaN);
  const count = value("corvo_log_sync_seconds_count");
  const meanMs = (value("corvo_log_sync_seconds_sum") * 1000) / count;
  if (!(count > 0) || Number.isNaN(meanMs)) return [];
  const words = `a sync of the server's log takes ${meanMs < 10 ? meanMs.toFixed(1) : Math.round(meanMs)} ms on average`;
  return [
    meanMs > slowSyncMs
      ? warn("disk", words, "a faster disk, or one that nothing else writes to: every answer waits for it")
      : ok("disk", words),
  ];
}

/** A response, or the finding that there is none. */
async function asked<T>(
  session: Session,
  path: string,
  read: (text: string) => T = (text) => JSON.parse(text) as T,
): Promise<{ value: T } | { finding: (check: string) => Finding }> {
  try {
    return { value: read((await session.client.call("GET", path)).text) };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    const { message, hint = "corvo whoami" } = error;
    return { finding: (check) => warn(check, message, hint) };
  }
}
