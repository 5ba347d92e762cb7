// Serves the administrative HTTP routes whose bodies can have any length, and which are therefore streamed: backup,
// restore and profiles.
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import type { DescMethod } from "@bufbuild/protobuf";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import type { Clock } from "@corvo/protocol";
import {
  type Access,
  type Authenticate,
  accessOf,
  type Budget,
  type Call,
  errorText,
  type NodeRequest,
  type NodeResponse,
  noteCaller,
  type OnError,
  outOfBudget,
  peerOf,
  RpcError,
  rejected,
  restError,
  restExtensions,
  serverTiming,
} from "@corvo/transport";
import { type Principal, principalOf, withAccessOfNow } from "../../auth/principal.js";
import { backupArchive } from "../../backup/backup.js";
import { completeBackup } from "../../backup/complete-backup.js";
import type { BackupDeps } from "../../backup/deps.js";
import { exportJobs } from "../../backup/export-jobs.js";
import { importJobs } from "../../backup/import-jobs.js";
import { checkParameters, isDryRun, RestoreQuery, receiveBackup } from "../../backup/restore-http.js";
import { goroutines, type PprofPage, type Wait, waits } from "../../monitoring/profiling/pprof-waits.js";
import { captureProfile, pprofCpu, pprofHeap } from "../../monitoring/profiling/profile.js";
import { chosenNamespace } from "../../rpc/admin-caller.js";

export interface AdminHttp extends BackupDeps {
  /** Authenticates callers. Receives the path of the method, as for RPC. */
  authenticate: Authenticate | undefined;
  /** Memory of bodies, shared with all other requests. */
  budget: Budget;
  /** Whether a caller who may read jobs may also read the complete archive. */
  maySaveAll(who: Principal | undefined): boolean;
  /** What has delayed the event loop since the start. */
  waited(): { loop: readonly Wait[]; gc: readonly Wait[] };
  /** Counts a finished request. */
  ended(method: string, route: string, status: number, ms: number): void;
  /** Writes an audit record. */
  audit(call: Call, status: number, startMs: number): void;
  onError: OnError;
}

interface Request {
  req: NodeRequest;
  res: NodeResponse;
  query: URLSearchParams;
  clock: Clock;
  startMs: number;
  who?: Principal;
  /** The access rule of the route. */
  access?: Access;
  /** Aborted when the caller has left, or has lost access. */
  over: AbortController;
  /** Stops watching the caller's access. */
  unwatch?: () => void;
  /** Why the caller may not have it any more. */
  lostAccess(): RpcError | undefined;
  /** The data of the node were replaced. */
  restored?: true;
  /** Jobs were enqueued, whatever the response is. */
  imported?: true;
}

interface Place {
  verb: "GET" | "POST";
  /** Method of AdminService whose permission is needed. */
  method(query: URLSearchParams): string;
  /** Code for errors without their own code. */
  code: string;
  serve(context: AdminHttp, call: Request, caller: Call): Promise<void>;
}

/** A client that reads nothing for this time is disconnected, because a backup keeps old files. */
const stalledMs = 60_000;
/** Maximum size of one write. A slow client finishes it long before it counts as stalled. */
const pieceBytesMax = 64 * 1024;

/** A profile that is recorded during the request. */
function profile(
  make: (
    call: Request,
    seconds: number,
    gone: (run: () => void) => void,
  ) => [type: string, name: string, pieces: AsyncGenerator<Uint8Array>],
): Place {
  return {
    verb: "GET",
    method: () => "CaptureProfile",
    code: "PROFILE_ERROR",
    serve(_context, call, caller) {
      const [type, name, pieces] = make(call, Number(call.query.get("seconds") ?? 0), caller.onAbort);
      return stream(call, type, name, pieces);
    },
  };
}

const chromeProfile = profile((call, seconds, gone) => {
  const kind = call.query.get("kind") ?? "cpu";
  const end = kind === "cpu" ? "cpuprofile" : kind === "heap" ? "heapprofile" : "heapsnapshot";
  return ["application/json", `corvo.${end}`, captureProfile(kind, seconds, gone)];
});

/** Data that are available at once: text with `?debug=1` or `2`, otherwise a profile. */
const pprofPage = (name: string, make: (context: AdminHttp) => PprofPage): Place => ({
  verb: "GET",
  method: () => "CaptureProfile",
  code: "PROFILE_ERROR",
  async serve(context, call) {
    const page = make(context);
    const profile = Number(call.query.get("debug") ?? 0) > 0 ? undefined : await page.profile?.();
    const body = profile ?? Buffer.from(page.text);
    const type =
      profile === undefined
        ? ["text/plain; charset=utf-8"]
        : ["application/octet-stream", "Content-Disposition", `attachment; filename="${name}.prof"`];
    head(call, 200, ["Content-Type", ...type, "Content-Length", String(body.length)]).end(body);
  },
});

const pprofIndex = `Profiles for go tool pprof:
profile?seconds=30  CPU time by function
heap?seconds=2      memory in use
goroutine           sockets, timers and threads by type; ?debug=2 as text
block               event loop delays
mutex               garbage collection pauses
`;

const places: Record<string, Place> = {
  "/api/v1/admin/backup": {
    verb: "GET",
    method: (query) => (query.get("format") === "archive" ? "Backup" : "ExportJobs"),
    code: "BACKUP_ERROR",
    serve(context, call, caller) {
      checkParameters(call.query, ["format", "namespace"]);
      const format = call.query.get("format") ?? "";
      const namespace = call.query.get("namespace") ?? "";
      if (format === "archive" && namespace !== "")
        throw rejected(
          "INVALID_VALUE",
          "A full backup contains all namespaces. To export one namespace, use format=json.",
          { field: "namespace" },
        );
      if (format === "archive")
        return stream(call, "application/vnd.corvo.backup", "corvo.backup", backupArchive(context, caller));
      if (format !== "json" && format !== "")
        throw rejected("INVALID_VALUE", "format must be json or archive", { field: "format" });
      const complete = format === "" && (namespace || chosenNamespace(caller)) === "" && context.maySaveAll(call.who);
      const jobs = exportJobs(context, namespace, caller);
      if (complete) watch(context, call, AdminService.method.backup);
      const pieces = complete ? completeBackup(backupArchive(context, caller), jobs) : jobs;
      return stream(call, "application/json", undefined, pieces);
    },
  },
  "/api/v1/admin/restore": { verb: "POST", method: () => "ImportJobs", code: "RESTORE_ERROR", serve: restore },
  "/api/v1/debug/profile": chromeProfile,
  "/debug/pprof/": pprofPage("index", () => ({ text: pprofIndex })),
  "/debug/pprof/profile": profile((_call, seconds, gone) => [
    "application/octet-stream",
    "cpu.prof",
    pprofCpu(seconds, gone),
  ]),
  "/debug/pprof/heap": profile((_call, seconds, gone) => [
    "application/octet-stream",
    "heap.prof",
    pprofHeap(seconds, gone),
  ]),
  "/debug/pprof/goroutine": pprofPage("goroutine", goroutines),
  "/debug/pprof/block": pprofPage("block", ({ waited }) => waits("block", waited().loop)),
  "/debug/pprof/mutex": pprofPage("mutex", ({ waited }) => waits("mutex", waited().gc)),
};

/** Returns the handler of these routes. It returns false for any other path. */
export function adminHttp(context: AdminHttp): (req: NodeRequest, res: NodeResponse) => boolean {
  return (req, res) => {
    const url = req.url ?? "/";
    const mark = url.indexOf("?");
    const path = mark < 0 ? url : url.slice(0, mark);
    const place = Object.hasOwn(places, path) ? places[path] : undefined;
    if (place === undefined || req.method === "OPTIONS") return false;
    const call: Request = {
      req,
      res,
      query: new URLSearchParams(mark < 0 ? "" : url.slice(mark + 1)),
      clock: context.clock,
      startMs: context.clock.monotonicMs(),
      over: new AbortController(),
      lostAccess: () => call.who && context.guard.denial(call.who, call.access),
    };
    res.once("close", () =>
      context.ended(place.verb, path, res.statusCode, context.clock.monotonicMs() - call.startMs),
    );
    res.once("close", () => call.over.abort());
    if (req.method !== place.verb) head(call, 405, ["Allow", `${place.verb}, OPTIONS`, "Content-Length", "0"]).end();
    else serve(context, place, call).catch((cause: unknown) => refuse(context, place, call, cause));
    return true;
  };
}

async function serve(context: AdminHttp, place: Place, call: Request): Promise<void> {
  const who = await allow(context, call, place.verb, place.method(call.query));
  call.who = principalOf(who);
  watch(context, call, who.method);
  const recorded = withAccessOfNow(who); // the role in a record decides who may read it
  const audit = (status: number): void => {
    // After a restore, the log has been closed. Dry runs change nothing.
    if (place.verb === "POST" && !call.restored && !isDryRun(call.query)) context.audit(recorded, status, call.startMs);
  };
  try {
    await place.serve(context, call, who);
  } catch (cause) {
    const { status } = restError(cause, { errorCode: place.code });
    // An internal error may hide a change that happened.
    if (call.imported || (status >= 500 && !callerLeft(cause))) audit(status);
    throw cause;
  } finally {
    call.unwatch?.();
  }
  audit(200);
}

/** Ends the call as soon as its caller may not call this method any more, also while it waits for that caller. */
function watch({ guard }: AdminHttp, call: Request, method: DescMethod): void {
  call.access = accessOf(method, restExtensions);
  call.unwatch?.();
  if (call.who === undefined) return;
  call.unwatch = guard.watch(call.who, call.access, () => {
    call.over.abort();
    if (call.res.headersSent) breakOff(call.res);
  });
}

async function allow(
  context: AdminHttp,
  { req, over: { signal } }: Request,
  verb: string,
  method: string,
): Promise<Call> {
  const header = (name: string): string | undefined => {
    const value = req.headers[name];
    return typeof value === "string" ? value : value?.join(", ");
  };
  const peer = peerOf(req);
  const asCall: Call = {
    method: AdminService.method[`${method[0].toLowerCase()}${method.slice(1)}` as keyof typeof AdminService.method],
    protocol: "rest",
    rest: { verb, url: req.url ?? "/" },
    header,
    headers: () => [],
    addHeader() {},
    addTrailer() {},
    peer,
    deadlineMs: undefined,
    get aborted() {
      return signal.aborted;
    },
    onAbort: (run) => void (signal.aborted ? run() : signal.addEventListener("abort", run)),
    principal: undefined,
  };
  const who = await context.authenticate?.(header, `/corvo.v1.AdminService/${method}`, peer, asCall);
  if (who instanceof RpcError) throw who;
  asCall.principal = who;
  noteCaller(req, who);
  return asCall;
}

/**
 * A complete backup replaces all data of the node. JSON jobs are added to it. After the response, new connections use
 * the restored data.
 */
async function restore(context: AdminHttp, call: Request, caller: Call): Promise<void> {
  const { req } = call;
  const query = new RestoreQuery(call.query);
  const { validateOnly, state } = query;
  const memory = context.budget.part(call.who, peerOf(req));
  const hold = (bytes: number): void => {
    if (!memory.set(bytes)) throw outOfBudget();
  };
  let received: Awaited<ReturnType<typeof receiveBackup>>;
  try {
    received = await receiveBackup(context, req, caller, {
      jobsOnly: query.jobsOnly,
      hold,
      mayImport: () => allow(context, call, "POST", "ImportJobs").then(() => query.assertFits("json")),
      async mayReplace() {
        watch(context, call, (await allow(context, call, "POST", "Restore")).method);
        query.assertFits("archive");
      },
    });
    if ("json" in received) {
      const done = await importJobs(context, received.json, query, caller, () => {
        call.imported = true;
      });
      return json(call, {
        status: "ok",
        restored_jobs: done.restoredJobs,
        skipped_jobs: state.length > 0 ? done.skippedJobs : undefined,
        namespace: done.namespace,
        warnings: done.warnings.length > 0 ? done.warnings : undefined,
      });
    }
  } finally {
    hold(0);
  }
  const found = await received.finish(query);
  if (!validateOnly) {
    call.restored = true;
    await context.restored();
  }
  json(call, {
    status: "ok",
    restored_jobs: found.liveJobs + found.finishedJobs,
    live_jobs: found.liveJobs,
    finished_jobs: found.finishedJobs,
    queues: found.queues,
    content_digest: found.contentDigest,
    cluster_id: found.meta.clusterId,
    log_index: found.meta.index,
    warnings: found.warnings.length > 0 ? found.warnings : undefined,
  });
}

/**
 * Produces the first part before the head is sent, so that early errors have a status. Later errors break the
 * connection, and the file has no end record.
 */
async function stream(
  call: Request,
  type: string,
  name: string | undefined,
  pieces: AsyncGenerator<Uint8Array>,
): Promise<void> {
  const { res } = call;
  try {
    let piece = await pieces.next();
    assertAccess(call);
    const disposition = name === undefined ? [] : ["Content-Disposition", `attachment; filename="${name}"`];
    head(call, 200, ["Content-Type", type, ...disposition]);
    for (; !piece.done; piece = await pieces.next()) {
      for (let at = 0; at < piece.value.length; at += pieceBytesMax) {
        if (res.destroyed || res.closed) return;
        assertAccess(call);
        if (!(res as ServerResponse).write(piece.value.subarray(at, at + pieceBytesMax))) await drained(call);
      }
    }
    res.end();
  } finally {
    await pieces.return(undefined);
  }
}

function assertAccess(call: Request): void {
  const refusal = call.lostAccess();
  if (refusal !== undefined) throw refusal;
}

/** Resolves when the client has read enough, or has disconnected. A stalled client is disconnected. */
async function drained({ res, clock }: Request): Promise<void> {
  const over = new AbortController(); // also removes the listener of the event that did not occur
  const cancelTimer = clock.after(stalledMs, () => breakOff(res));
  try {
    await Promise.race([once(res, "drain", over), once(res, "close", over)]);
  } finally {
    cancelTimer();
    over.abort();
  }
}

/** Without an error, a stream of HTTP/2 would end as if the response were complete. */
function breakOff(res: NodeResponse): void {
  res.destroy("stream" in res ? new Error("the response is incomplete") : undefined);
}

/** The connection was closed during the request body. */
function callerLeft(cause: unknown): boolean {
  return ["ECONNRESET", "ERR_STREAM_PREMATURE_CLOSE"].includes((cause as { code?: string }).code ?? "");
}

function refuse(context: AdminHttp, place: Place, call: Request, cause: unknown): void {
  const { req, res } = call;
  if (!(cause instanceof RpcError) && !callerLeft(cause))
    context.onError(cause, `${place.verb} ${req.url?.split("?")[0]}`, String(res.getHeader("x-request-id")));
  if (res.headersSent || res.destroyed) return breakOff(res);
  const e = restError(cause, { errorCode: place.code });
  const body = Buffer.from(errorText(e));
  head(call, e.status, ["Content-Type", "application/json", "Content-Length", String(body.length)]).end(body);
}

function json(call: Request, value: unknown): void {
  const body = Buffer.from(`${JSON.stringify(value)}\n`);
  head(call, 200, ["Content-Type", "application/json", "Content-Length", String(body.length)]).end(body);
}

function head({ res, clock, startMs }: Request, status: number, headers: string[]): ServerResponse {
  const response = res as ServerResponse;
  response.writeHead(status, ["Server-Timing", serverTiming(clock.monotonicMs() - startMs), ...headers]);
  return response;
}
