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
import { type Principal, principalOf, withFrozenAccess } from "../../auth/principal.js";
import { backupArchive } from "../../backup/backup.js";
import { completeBackup } from "../../backup/complete-backup.js";
import type { BackupDeps } from "../../backup/deps.js";
import { exportJobs } from "../../backup/export-jobs.js";
import { importJobs } from "../../backup/import-jobs.js";
import { checkParameters, isDryRun, RestoreQuery, receiveBackup } from "../../backup/restore-http.js";
import { goroutines, type PprofPage, type Wait, waits } from "../../monitoring/profiling/pprof-waits.js";
import { captureProfile, pprofCpu, pprofHeap } from "../../monitoring/profiling/profile.js";
import { chosenNamespace } from "../../rpc/admin-caller.js";

/** Holds the dependencies of the administrative HTTP routes. */
export interface AdminHttp extends BackupDeps {
  /** Authenticates a caller. The function receives the path of the RPC method that is equivalent to the HTTP route. */
  authenticate: Authenticate | undefined;
  /** The memory budget for request bodies, which all requests share. */
  budget: Budget;
  /**
   * Reports whether the caller may download a full backup of the server. This requires more permissions than exporting
   * jobs does.
   */
  maySaveAll(who: Principal | undefined): boolean;
  /** Returns the event loop delays and the garbage collection pauses since the server started. */
  waited(): { loop: readonly Wait[]; gc: readonly Wait[] };
  /** Records a finished request in the metrics. `ms` is the request's duration in milliseconds. */
  ended(method: string, route: string, status: number, ms: number): void;
  /** Writes an audit record. */
  audit(call: Call, status: number, startMs: number): void;
  onError: OnError;
}

/** The state of one request to an administrative route. */
interface AdminRequest {
  req: NodeRequest;
  res: NodeResponse;
  query: URLSearchParams;
  clock: Clock;
  startMs: number;
  who?: Principal;
  /** The permission that the caller needs in order to use this route. */
  access?: Access;
  /** This controller is aborted when the caller disconnects or loses access. */
  over: AbortController;
  /**
   * Stops watching for the caller to lose access. Until this function is called, a loss of access aborts the request.
   */
  unwatch?: () => void;
  /** Returns the error to send if the caller has lost access since the request started. */
  lostAccess(): RpcError | undefined;
  /** This is set once a restore has replaced the node's data. */
  restored?: true;
  /** This is set once an import has enqueued jobs, even if the request fails afterwards. */
  imported?: true;
}

/** An administrative route: its HTTP method, the permission that it needs, and its handler. */
interface AdminRoute {
  verb: "GET" | "POST";
  /**
   * Returns the name of the `AdminService` RPC method that is equivalent to this HTTP request. The caller needs the
   * same permission as for that method.
   */
  method(query: URLSearchParams): string;
  /** The error code to send in the response if the route throws an error that does not specify a REST error code. */
  code: string;
  serve(context: AdminHttp, call: AdminRequest, caller: Call): Promise<void>;
}

/**
 * A client that reads nothing from a download for this many milliseconds is disconnected. Otherwise, its unfinished
 * backup would prevent the server from deleting old files.
 */
const stalledMs = 60_000;
/**
 * A download is written in pieces of at most this many bytes. The pieces are small, so that even a slow client can read
 * each piece well within the `stalledMs` timeout.
 */
const pieceBytesMax = 64 * 1024;

/** Creates a route that records a profile during the request and streams it to the caller. */
function profile(
  make: (
    call: AdminRequest,
    seconds: number,
    gone: (run: () => void) => void,
  ) => [type: string, name: string, pieces: AsyncGenerator<Uint8Array>],
): AdminRoute {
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

/**
 * Creates a route for Go's `pprof` tool that responds immediately, without first recording for some seconds. The
 * response is a binary profile. It is plain text instead if the request has `?debug=1` or `?debug=2`, or if the data
 * has no binary form.
 */
const pprofPage = (name: string, make: (context: AdminHttp) => PprofPage): AdminRoute => ({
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
    sendHeaders(call, 200, ["Content-Type", ...type, "Content-Length", String(body.length)]).end(body);
  },
});

const pprofIndex = `Profiles for go tool pprof:
profile?seconds=30  CPU time by function
heap?seconds=2      memory in use
goroutine           sockets, timers and threads by type; ?debug=2 as text
block               event loop delays
mutex               garbage collection pauses
`;

const routes: Record<string, AdminRoute> = {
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

/** Returns the handler of the backup, restore and profile routes. The handler returns false for any other path. */
export function adminHttp(context: AdminHttp): (req: NodeRequest, res: NodeResponse) => boolean {
  return (req, res) => {
    const url = req.url ?? "/";
    const mark = url.indexOf("?");
    const path = mark < 0 ? url : url.slice(0, mark);
    const route = Object.hasOwn(routes, path) ? routes[path] : undefined;
    if (route === undefined || req.method === "OPTIONS") return false;
    const call: AdminRequest = {
      req,
      res,
      query: new URLSearchParams(mark < 0 ? "" : url.slice(mark + 1)),
      clock: context.clock,
      startMs: context.clock.monotonicMs(),
      over: new AbortController(),
      lostAccess: () => call.who && context.guard.denial(call.who, call.access),
    };
    res.once("close", () =>
      context.ended(route.verb, path, res.statusCode, context.clock.monotonicMs() - call.startMs),
    );
    res.once("close", () => call.over.abort());
    if (req.method !== route.verb)
      sendHeaders(call, 405, ["Allow", `${route.verb}, OPTIONS`, "Content-Length", "0"]).end();
    else serve(context, route, call).catch((cause: unknown) => sendError(context, route, call, cause));
    return true;
  };
}

async function serve(context: AdminHttp, route: AdminRoute, call: AdminRequest): Promise<void> {
  const who = await authorize(context, call, route.verb, route.method(call.query));
  call.who = principalOf(who);
  watch(context, call, who.method);
  // Take a snapshot of the caller's role before the request runs, because the role could change in the meantime. The
  // audit record stores this role, which determines who may read the record.
  const recorded = withFrozenAccess(who);
  const audit = (status: number): void => {
    // A full restore is not audited here, because the restore has closed the Raft log that would store the audit
    // record. A dry run is not audited, because it changes nothing.
    if (route.verb === "POST" && !call.restored && !isDryRun(call.query)) context.audit(recorded, status, call.startMs);
  };
  try {
    await route.serve(context, call, who);
  } catch (cause) {
    const { status } = restError(cause, { errorCode: route.code });
    // A failed request is audited too if it has already imported jobs. The same applies after an internal error,
    // because the request may have changed data before it failed.
    if (call.imported || (status >= 500 && !callerLeft(cause))) audit(status);
    throw cause;
  } finally {
    call.unwatch?.();
  }
  audit(200);
}

/**
 * Aborts the request as soon as the caller loses permission to call `method`. This also works while the server is
 * waiting for the client to send or read data.
 */
function watch({ guard }: AdminHttp, call: AdminRequest, method: DescMethod): void {
  call.access = accessOf(method, restExtensions);
  call.unwatch?.();
  if (call.who === undefined) return;
  call.unwatch = guard.watch(call.who, call.access, () => {
    call.over.abort();
    if (call.res.headersSent) abortResponse(call.res);
  });
}

/**
 * Checks that the caller may use the named `AdminService` method. Returns a `Call` object that represents the HTTP
 * request as a call to that RPC method.
 */
async function authorize(
  context: AdminHttp,
  { req, over: { signal } }: AdminRequest,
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
 * Serves a restore. A full backup replaces all of the node's data, while a JSON export adds its jobs to that data.
 * After the response, new connections use the restored data.
 */
async function restore(context: AdminHttp, call: AdminRequest, caller: Call): Promise<void> {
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
      mayImport: () => authorize(context, call, "POST", "ImportJobs").then(() => query.assertFits("json")),
      async mayReplace() {
        watch(context, call, (await authorize(context, call, "POST", "Restore")).method);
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
        skipped_workflow_jobs: query.skipWorkflows ? done.skippedWorkflowJobs : undefined,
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
 * Streams a download. The first chunk is produced before the headers are sent, so that an early error can still be
 * reported with an HTTP error status. A later error closes the connection, and the client is left with a truncated
 * file.
 */
async function stream(
  call: AdminRequest,
  type: string,
  name: string | undefined,
  pieces: AsyncGenerator<Uint8Array>,
): Promise<void> {
  const { res } = call;
  try {
    let piece = await pieces.next();
    assertAccess(call);
    const disposition = name === undefined ? [] : ["Content-Disposition", `attachment; filename="${name}"`];
    sendHeaders(call, 200, ["Content-Type", type, ...disposition]);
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

function assertAccess(call: AdminRequest): void {
  const refusal = call.lostAccess();
  if (refusal !== undefined) throw refusal;
}

/**
 * Resolves when the response can accept more data or the client has disconnected. If neither happens within
 * `stalledMs`, this function closes the connection.
 */
async function drained({ res, clock }: AdminRequest): Promise<void> {
  // We wait for either "drain" or "close". Aborting this controller afterwards removes the listener for the other
  // event.
  const over = new AbortController();
  const cancelTimer = clock.after(stalledMs, () => abortResponse(res));
  try {
    await Promise.race([once(res, "drain", over), once(res, "close", over)]);
  } finally {
    cancelTimer();
    over.abort();
  }
}

/**
 * Aborts a response. An HTTP/2 stream must be destroyed with an error, because the client would otherwise take the
 * partial response for a complete one.
 */
function abortResponse(res: NodeResponse): void {
  res.destroy("stream" in res ? new Error("the response is incomplete") : undefined);
}

/** Reports whether an error means that the client disconnected while it sent the request body. */
function callerLeft(cause: unknown): boolean {
  return ["ECONNRESET", "ERR_STREAM_PREMATURE_CLOSE"].includes((cause as { code?: string }).code ?? "");
}

function sendError(context: AdminHttp, route: AdminRoute, call: AdminRequest, cause: unknown): void {
  const { req, res } = call;
  if (!(cause instanceof RpcError) && !callerLeft(cause))
    context.onError(cause, `${route.verb} ${req.url?.split("?")[0]}`, String(res.getHeader("x-request-id")));
  if (res.headersSent || res.destroyed) return abortResponse(res);
  const e = restError(cause, { errorCode: route.code });
  const body = Buffer.from(errorText(e));
  sendHeaders(call, e.status, ["Content-Type", "application/json", "Content-Length", String(body.length)]).end(body);
}

function json(call: AdminRequest, value: unknown): void {
  const body = Buffer.from(`${JSON.stringify(value)}\n`);
  sendHeaders(call, 200, ["Content-Type", "application/json", "Content-Length", String(body.length)]).end(body);
}

function sendHeaders({ res, clock, startMs }: AdminRequest, status: number, headers: string[]): ServerResponse {
  const response = res as ServerResponse;
  response.writeHead(status, ["Server-Timing", serverTiming(clock.monotonicMs() - startMs), ...headers]);
  return response;
}
