// Writes the audit log, which records who changed what. Shard 0 stores it for the whole server.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeAuditEntry } from "@corvo/gen/corvo/internal/v1/auth_fast.js";
import { type Clock, isRefusal, Verb } from "@corvo/protocol";
import { type Call, methodPath } from "@corvo/transport";
import type { CommandRelay } from "../cluster/relay.js";
import { withoutKeyIn } from "./hide-key.js";
import type { Principal } from "./principal.js";

const textMax = 1024;

/** Delivers audit records to the leader of shard 0, which stores the audit log. This works from any node. */
export type AuditTarget = Pick<CommandRelay, "call" | "hasLeader">;

/** Adds records to the audit log. Records that are added in the same event loop iteration share one Raft log entry. */
export class AuditLog {
  constructor(
    private readonly target: AuditTarget,
    readonly clock: Clock,
    private readonly onError: (cause: unknown, where: string) => void,
  ) {}

  /**
   * Adds an audit record, and resolves when the record is on disk or the write has failed. A failure is only logged,
   * because the audited change has already happened. If shard 0 has no leader, the promise resolves at once and the
   * record is written later.
   */
  add(
    principal: Principal,
    call: Pick<Call, "method" | "rest">,
    status: number,
    startedMs: number,
    { subject = "", note = "", decision = "" } = {},
  ): Promise<void> {
    const { rest } = call;
    const url = rest === undefined ? methodPath(call.method) : rest.url;
    const query = url.indexOf("?");
    const w = new Writer();
    encodeAuditEntry(w, {
      namespace: principal.namespace,
      principal: principal.name === "" ? "anonymous" : principal.name,
      role: principal.identity.role,
      method: rest === undefined ? "POST" : rest.verb,
      path: (query < 0 ? url : url.slice(0, query)).slice(0, textMax),
      statusCode: status,
      durationMs: Math.round(this.clock.monotonicMs() - startedMs),
      query: query < 0 ? "" : withoutKeyIn(url.slice(query + 1, query + 1 + textMax)),
      subject: subject.slice(0, textMax),
      note: note.slice(0, textMax),
      decision,
    });
    const command = {
      verb: Verb.AUDIT,
      flags: 0,
      namespace: principal.prefix === "" ? "" : principal.namespace,
      principal: principal.name,
      requestHash: undefined,
      body: w.copy(),
    };
    const written = this.target.call(command).then((outcome) => {
      if (!isRefusal(outcome) || outcome.reason === "READ_ONLY") return;
      const lost = `${principal.name || "anonymous"} ${url.slice(0, textMax).split("?")[0]} ${status}`;
      this.onError(new Error(`could not write a request to the audit log: ${lost}: ${outcome.message}`), "audit");
    });
    return this.target.hasLeader ? written : Promise.resolve();
  }
}
