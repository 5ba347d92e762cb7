// Checks the connection to the server for `corvo doctor`: reachability, version, clock and credential. It also fetches
// the server's conditions.

import { exitCodes, Failure, ServerError } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { shortDuration } from "../text/format.js";
import { clusterFindings, ownAccount, queueFindings } from "./conditions.js";
import { type Finding, fail, ok, warn } from "./finding.js";

/** The largest clock difference that is tolerated. A response's `Date` header has a precision of only one second. */
const clockMsMax = 2_000;
/** A response that takes longer than this is reported as slow. */
const slowMs = 500;

/**
 * Runs all checks that need the server. If the server does not respond, `reached` is false and the other checks are
 * skipped.
 */
export async function serverChecks(
  session: Session,
  version: string,
): Promise<{ findings: Finding[]; reached: boolean }> {
  const { client } = session;
  // The status comes first, because it is the only response for which a node does not wait for a leader.
  const status = await orFailure(session, async () => (await client.call("getClusterStatus")).body);
  if (status instanceof Failure && (!(status instanceof ServerError) || status.status === 503)) {
    // The client reports only the failure of the last server that it has tried.
    const whyNot = async (server: string): Promise<Failure | undefined> =>
      server === client.server
        ? status
        : client.probe(server, "/readyz").then(
            () => undefined,
            (error: Failure) => error,
          );
    const failures = await Promise.all(client.servers.map(whyNot));
    const findings = await Promise.all(
      failures.flatMap((failure, i) => (failure ? notServing(session, client.servers[i], failure) : [])),
    );
    return { findings, reached: failures.some((failure) => failure instanceof ServerError) };
  }
  if (!(status instanceof Failure) && status.leader_id === "")
    return {
      findings: [ok("server", `${client.server} answers`), ...(await clusterFindings(session, status))],
      reached: true,
    };

  const findings: Finding[] = [];
  if (!(await reach(session, version, findings))) return { findings, reached: false };
  findings.push(...(await access(session)));
  if (status instanceof Failure) findings.push(warn("cluster", status.message, status.hint ?? "corvo whoami"));
  else findings.push(...(await clusterFindings(session, status)));
  findings.push(...(await queueFindings(session, status instanceof Failure ? [] : status.groups)));
  return { findings, reached: true };
}

async function notServing(session: Session, server: string, failure: Failure): Promise<Finding> {
  if (!(failure instanceof ServerError)) return unreachable(failure);
  const advice = "if this continues, check the node's log, or try another node with --server";
  return (await ownAccount(session, server)) ?? fail("server", `${server}: ${failure.message}`, advice);
}

const unreachable = ({ message, hint }: Failure): Finding =>
  fail("server", message, hint ?? "check --server and CORVO_SERVER");

const notCorvo = ({ client }: Session): Failure =>
  new Failure(exitCodes.unreachable, `the server at ${client.server} is not Corvo`, {
    hint: "check --server, CORVO_SERVER and corvo context list",
  });

/** Requests the version: reachability, latency, version and clock from one response. */
async function reach(session: Session, version: string, findings: Finding[]): Promise<boolean> {
  const { io, client } = session;
  const startMs = io.nowMs();
  try {
    const response = await client.stream("/api/v1/info");
    const tookMs = io.nowMs() - startMs;
    let body = "";
    for await (const chunk of response) body += String(chunk);
    const latency = `${client.server} answers in ${shortDuration(tookMs)}`;
    findings.push(
      tookMs > slowMs
        ? warn("server", latency, "check the network, and use the dashboard to see whether the server is busy")
        : ok("server", latency),
    );
    findings.push(versions(JSON.parse(body) as { server_version?: string }, version));
    findings.push(clock(response.headers.date, startMs + tookMs / 2));
    return true;
  } catch (error) {
    if (error instanceof SyntaxError) findings.push(unreachable(notCorvo(session)));
    else if (error instanceof Failure) findings.push(unreachable(error));
    else throw error;
    return false;
  }
}

function versions({ server_version: serverVersion = "" }: { server_version?: string }, clientVersion: string): Finding {
  const of = (text: string): string => text.split(".").slice(0, 2).join(".");
  if (serverVersion === "")
    return warn("version", "the server did not report its version", "check that --server points to a Corvo server");
  if (of(serverVersion) === of(clientVersion)) return ok("version", `server ${serverVersion}, CLI ${clientVersion}`);
  return warn(
    "version",
    `the server is ${serverVersion}, CLI ${clientVersion}`,
    "use the same version for the server and the CLI, or newer features may be rejected",
  );
}

function clock(date: string | undefined, hereMs: number): Finding {
  const there = Date.parse(date ?? "");
  if (Number.isNaN(there))
    return warn(
      "clock",
      "the server's response has no Date header, so the clocks cannot be compared",
      "check whether a proxy removes the Date header",
    );
  // The header is truncated to seconds, so half a second is added.
  const apartMs = there + 500 - hereMs;
  if (Math.abs(apartMs) <= clockMsMax) return ok("clock", "this machine's clock matches the server's");
  const words = `the server's clock is ${shortDuration(Math.abs(apartMs))} ${apartMs > 0 ? "ahead of" : "behind"} this machine's`;
  return warn("clock", words, "synchronize both clocks with NTP; jobs are scheduled by the server's clock");
}

/** Checks who the caller is. If authentication is off, the server has a condition that says so. */
async function access(session: Session): Promise<Finding[]> {
  try {
    const who = (await session.client.call("whoAmI")).body;
    if (who.open) return [];
    return [ok("access", `signed in as ${who.principal} (${who.role}) in namespace ${who.namespace}`)];
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    if (error.exitCode === exitCodes.notAllowed)
      return [fail("access", error.message, "pass --api-key, set CORVO_API_KEY, or run corvo login")];
    return [warn("access", error.message, error.hint ?? "corvo auth status")];
  }
}

/** Returns the result of a request, or its failure instead of throwing it. */
async function orFailure<T>(session: Session, request: () => Promise<T>): Promise<T | Failure> {
  try {
    return await request();
  } catch (error) {
    if (error instanceof SyntaxError) return notCorvo(session);
    if (error instanceof Failure) return error;
    throw error;
  }
}
