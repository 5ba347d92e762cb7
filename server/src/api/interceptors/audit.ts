// The interceptor that adds an audit record for each change that an administrator makes.

import { type DescMethod, isMessage } from "@bufbuild/protobuf";
import type { Interceptor } from "@connectrpc/connect";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { DeclareSchedulesResponseSchema } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { accessOf, type Call, methodPath, restBindings, restExtensions, Scope } from "@corvo/transport";
import type { Guard } from "../../auth/guard.js";
import { defaultNamespace, Principal, principalOf, sees, withAccessOfNow } from "../../auth/principal.js";
import { restStatusOf } from "../../auth/refusals.js";
import { decisions, watchChanges } from "../../rpc/changes.js";
import { callIn } from "../../util/call-context.js";

/**
 * Records changes that administrators make. Rejected requests and dry runs change nothing and get no record, so that
 * bad input causes no log entries. An internal error may hide a change that happened, and a call that works in steps
 * may be rejected after the first ones.
 */
export const audit =
  (guard: Pick<Guard, "audit" | "directory" | "noteDenied">): Interceptor =>
  (next) =>
  async (request) => {
    const call = callIn(request.contextValues);
    if (request.stream || principalOf(call) === undefined || !isAudited(request.method)) return next(request);
    const startedMs = guard.audit.clock.monotonicMs();
    const caller = principalOf(call)!;
    // The key itself can be given in place of its hash, also in the URL. The record must show neither it nor that it is one.
    const { keyHash = "" } = request.message as { keyHash?: string };
    const named = guard.directory.identityOf(keyHash);
    const mayBeKey = keyHash !== "" && (named === undefined || !sees(caller, named));
    const place = mayBeKey ? withoutUrl(call) : call;
    let subject = mayBeKey ? "" : subjectOf(request.method, request.message);
    const recorded = recordedAs(call);
    const hasChanged = watchChanges(call);
    let status = successStatusOf(request.method);
    let isRoutine = false;
    let decision: string | undefined;
    try {
      const response = await next(request);
      isRoutine = !response.stream && repeatsDeclaration(response.message);
      decision = (response.message as { decision?: string }).decision;
      subject = (response.message as { resolvedJobId?: string }).resolvedJobId || subject;
      return response;
    } catch (thrown) {
      status = restStatusOf(thrown);
      if (status === 403 && !caller.anonymous)
        guard.noteDenied(caller, methodPath(request.method), (thrown as Error).message);
      throw thrown;
    } finally {
      decision ??= decisions.get(call);
      const { validateOnly, note } = request.message as { validateOnly?: boolean; note?: string };
      // SignIn sets the principal.
      const principal = principalOf(call) === caller ? recorded : principalOf(call)!;
      // Callers without a credential could fill the log: who signs out without a session changes nothing.
      if (
        !principal.anonymous &&
        (status < 400 || status >= 500 || hasChanged()) &&
        validateOnly !== true &&
        !isRoutine
      )
        await guard.audit.add(principal, place, status, startedMs, { subject, note, decision });
    }
  };

/** Workers declare their schedules several times a minute. Only a declaration that changes one is recorded. */
function repeatsDeclaration(response: unknown): boolean {
  return (
    isMessage(response, DeclareSchedulesResponseSchema) && response.created + response.updated + response.deleted === 0
  );
}

/**
 * The caller as it is before the call: role and namespace of a record decide who may read it. Changes of the whole server
 * belong to `default`, even if an admin has selected another namespace. Imports add jobs to the selected one.
 */
function recordedAs(call: Call): Principal {
  const who = principalOf(withAccessOfNow(call))!;
  const { method } = call;
  const isOfServer =
    accessOf(method, restExtensions).scope === Scope.cluster && method !== AdminService.method.importJobs;
  return isOfServer ? new Principal(who.identity, defaultNamespace) : who;
}

const withoutUrl = ({ method, rest }: Call): Pick<Call, "method" | "rest"> => ({
  method,
  rest: rest && { verb: rest.verb, url: methodPath(method) },
});

/** Fields that identify an object. Others may be secrets. */
const identifying = /^(id|name|queue|pattern|key_hash|.+_id)$/;

/** The object that a call changes: the first field of its request, if it identifies one. */
function subjectOf({ input }: DescMethod, message: object): string {
  const field = input.fields.find(({ number }) => number === 1);
  const value = field && identifying.test(field.name) ? message[field.localName as keyof typeof message] : "";
  return typeof value === "string" ? value : "";
}

const audited = new Map<DescMethod, boolean>();

function isAudited(method: DescMethod): boolean {
  let found = audited.get(method);
  if (found === undefined) audited.set(method, (found = accessOf(method, restExtensions).audited));
  return found;
}

/** HTTP status of REST for successful calls. */
function successStatusOf(method: DescMethod): number {
  return restBindings(method, restExtensions)[0]?.rules.successStatus || 200;
}
