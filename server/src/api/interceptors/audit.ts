// The interceptor that adds an audit record for each change that an administrator makes.

import { type DescMethod, isMessage } from "@bufbuild/protobuf";
import type { Interceptor, StreamResponse, UnaryResponse } from "@connectrpc/connect";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { ChangeJobResponseSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { DeclareSchedulesResponseSchema } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { parseJobId } from "@corvo/protocol";
import { accessOf, type Call, methodPath, restBindings, restExtensions, Scope } from "@corvo/transport";
import type { Guard } from "../../auth/guard.js";
import { defaultNamespace, frozen, Principal, principalOf, sees } from "../../auth/principal.js";
import { restStatusOf } from "../../auth/refusals.js";
import {
  changedJobs,
  changedSettings,
  checkAccessUnchanged,
  decisions,
  queuesOfCall,
  startedTasks,
  watchChanges,
} from "../../rpc/changes.js";
import { readsOf } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { findJob } from "../../rpc/find-job.js";
import { callIn } from "../../util/call-context.js";

/**
 * Writes an audit record for each change that an administrator makes. Rejected requests and dry runs change nothing, so
 * they are not recorded. A failed call is still recorded if it changed something before it failed, or if it ended with
 * an internal error and may therefore have changed something.
 *
 * A request that is sent again with its request ID gets a record that is marked as a repeat. It is not left out, because
 * the crash that lost the first response may also have lost the first record.
 */
export const audit =
  (guard: Pick<Guard, "audit" | "directory" | "noteDenied">): Interceptor =>
  (next) =>
  async (request) => {
    const call = callIn(request.contextValues);
    const { isOfServer, successStatus } = rulesOf(request.method);
    const caller = principalOf(call);
    if (request.stream || caller === undefined) return next(request);
    const startedMs = guard.audit.clock.monotonicMs();
    // Keep API key secrets out of the audit log. A caller may mistakenly send the secret in the `keyHash` field, which
    // can also be part of the URL. The record therefore includes that value only if it is the hash of a key that the
    // caller may see. This way, the record does not reveal whether a secret is valid either.
    const { keyHash = "" } = request.message as { keyHash?: string };
    const named = guard.directory.identityOf(keyHash);
    const mayBeKey = keyHash !== "" && (named === undefined || !sees(caller, named));
    const place = mayBeKey ? withoutUrl(call) : call;
    let subject = mayBeKey ? "" : subjectOf(request.method, request.message);
    // The role and the namespace decide who may read the record, and the call itself may change them.
    const before = frozen(caller);
    const recorded = isOfServer ? new Principal(before.identity, defaultNamespace) : before;
    const count = watchChanges(call);
    let status = successStatus;
    let isRoutine = false;
    let decision: string | undefined;
    try {
      const response = await next(request);
      isRoutine = !response.stream && repeatsDeclaration(response.message);
      decision = (response.message as { decision?: string }).decision ?? decisions.get(call) ?? countsIn(response);
      // The request may have named its job by a key, which can identify a person and so stays out of the record.
      if (isMessage(response.message, ChangeJobResponseSchema)) {
        subject = response.message.jobId;
        queuesOfCall.set(call, [response.message.queue]);
      }
      return response;
    } catch (thrown) {
      status = restStatusOf(thrown);
      if (status === 403 && !caller.anonymous)
        guard.noteDenied(caller, methodPath(request.method), (thrown as Error).message);
      throw thrown;
    } finally {
      decision ??= decisions.get(call);
      const { validateOnly, note } = request.message as { validateOnly?: boolean; note?: string };
      // `SignIn` changes the call's principal to the user who has just signed in. In that case, the audit record names
      // that user.
      const principal = principalOf(call) === caller ? recorded : principalOf(call)!;
      // Anonymous calls, such as signing out without a session, are not recorded, because anyone could use them to fill
      // the log.
      if (
        !principal.anonymous &&
        (status < 400 || status >= 500 || count.commands > 0) &&
        validateOnly !== true &&
        !isRoutine
      ) {
        const { isRepeat, commands } = count;
        const details = {
          subject,
          note,
          decision: isRepeat ? [repeatMark, decision].filter(Boolean).join(": ") : decision,
          jobs: isRepeat && commands === 0 ? undefined : changedJobs.get(call),
          queues: queuesOfCall.get(call),
          task: startedTasks.get(call),
        };
        const settings = changedSettings.get(call)?.filter(({ changes }) => changes.length > 0) ?? [];
        const records = settings.length === 0 ? [details] : settings.map((one) => ({ ...details, ...one }));
        await Promise.all(records.map((record) => guard.audit.add(principal, place, status, startedMs, record)));
      }
    }
  };

/** Both interceptors of this file are only for these methods. */
export const isAudited = (method: DescMethod): boolean => rulesOf(method).audited;

const repeatMark = "repeated request, applied only once";

/**
 * Finds the queue of the job that an audited request is about, before the request can move or delete the job. It can
 * wait for the disk, so it is separate from `audit`, which runs before a request's size is checked.
 */
export const auditedJobQueue =
  (deps: RpcDeps): Interceptor =>
  (next) =>
  async (request) => {
    if (request.stream) return next(request);
    const subject = subjectOf(request.method, request.message);
    const id = parseJobId(subject);
    if (id === undefined) return next(request);
    const call = callIn(request.contextValues);
    let queue = readsOf(deps, call).queueOfLive(id);
    if (queue === undefined) {
      // The request itself reports a job that cannot be read.
      queue = (await findJob(deps, call, subject).catch(() => undefined))?.queue;
      checkAccessUnchanged(deps, call);
    }
    const { queue: target } = request.message as { queue?: string };
    queuesOfCall.set(call, [queue ?? "", target ?? ""].filter(Boolean));
    return next(request);
  };

/**
 * Reports whether this is a `DeclareSchedules` response in which nothing changed. Workers declare their schedules again
 * several times a minute, so such calls are left out of the audit log.
 */
function repeatsDeclaration(response: unknown): boolean {
  return (
    isMessage(response, DeclareSchedulesResponseSchema) && response.created + response.updated + response.deleted === 0
  );
}

/** The fields in which responses say how many jobs, queues or events a request has affected. */
const countFields = ["matched", "deleted", "kept", "completed", "dead", "cancelled", "redelivered", "restored_jobs"];

/** Returns a text such as `3 matched, 259 deleted`. */
function countsIn({ method, message }: UnaryResponse | StreamResponse): string {
  return method.output.fields
    .filter(({ name }) => countFields.includes(name))
    .map(({ name, localName }) => [message[localName as keyof typeof message] as unknown, name.replace("_", " ")])
    .filter(([count]) => (typeof count === "number" || typeof count === "bigint") && count > 0)
    .map((words) => words.join(" "))
    .join(", ");
}

const withoutUrl = ({ method, rest }: Call): Pick<Call, "method" | "rest"> => ({
  method,
  rest: rest && { verb: rest.verb, url: methodPath(method) },
});

/**
 * Matches the names of request fields that identify an object, such as `id` or `queue`. The audit record copies only
 * such a field to say which object was changed, because other fields may hold secrets.
 */
const identifying = /^(id|name|queue|pattern|key_hash|.+_id)$/;

/**
 * Returns the ID or name of the object that a call changes, taken from the request's first field. Returns an empty
 * string if that field is not an identifier.
 */
function subjectOf({ input }: DescMethod, message: object): string {
  const field = input.fields.find(({ number }) => number === 1);
  const value = field && identifying.test(field.name) ? message[field.localName as keyof typeof message] : "";
  return typeof value === "string" ? value : "";
}

interface AuditRules {
  audited: boolean;
  /**
   * A change that affects the whole server is recorded in the `default` namespace, even if the admin has selected another
   * namespace. The exception is a job import, which is recorded in the namespace that receives the jobs.
   */
  isOfServer: boolean;
  /** The HTTP status that the REST API sends when the method succeeds. */
  successStatus: number;
}

/** Parsing a method's options is too slow for every request. */
const knownRules = new Map<DescMethod, AuditRules>();

function rulesOf(method: DescMethod): AuditRules {
  if (!knownRules.has(method)) {
    const { audited, scope } = accessOf(method, restExtensions);
    const isOfServer = scope === Scope.cluster && method !== AdminService.method.importJobs;
    const successStatus = restBindings(method, restExtensions)[0]?.rules.successStatus || 200;
    knownRules.set(method, { audited, isOfServer, successStatus });
  }
  return knownRules.get(method)!;
}
