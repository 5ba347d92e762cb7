// Events, webhook deliveries and audit records outlive their job, but can quote its notes, hold reasons, errors,
// progress, and the names of its steps and signals. This feature erases those quotes, and keeps the rest of each record. Only the archive knows whether a finished
// job still exists, so the leader looks the quoted jobs up and names the missing ones in a command.

import { AuditEntryReader, AuditEntryTag } from "@corvo/gen/corvo/internal/v1/auth_fast.js";
import { EraseQuotesCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { WebhookDeliveryTextTag } from "@corvo/gen/corvo/internal/v1/webhook_fast.js";
import { SignalJobResponseSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { parseJobId, Verb } from "@corvo/protocol";
import { defineFeature, internalCommand } from "../../core/feature.js";
import type { JobRef } from "../../core/hooks.js";
import { liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { decode, encode, replaceField } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { auditTable } from "../audit-log/index.js";
import { deliveryTable, readDeliveryText } from "../webhooks/tables.js";

interface Quote extends JobRef {
  erase(): void;
}

export const quotes = defineFeature({
  commands: [
    internalCommand(Verb.ERASE_QUOTES, EraseQuotesCommandSchema, (s, { jobSeqs, firstEventSeq, auditSerials }) => {
      s.change();
      const gone = new Set(jobSeqs.map(Number));
      for (const quote of allQuotes(s)) if (gone.has(quote.seq)) quote.erase();
      // The leader could not check the events that it no longer has, so only unfinished jobs keep their quotes there.
      for (const quote of quotesInEvents(s, Number(firstEventSeq) - 1))
        if (liveJobRow(s, quote.seq) === -1) quote.erase();
      for (const serial of auditSerials) {
        const row = auditTable.bySerial(s, Number(serial));
        if (row === undefined) continue;
        row.bytes = replaceField(row.bytes, AuditEntryTag.note, "");
        const decision = decisionWithoutStep(s, row.read(new AuditEntryReader()));
        if (decision !== undefined) row.bytes = replaceField(row.bytes, AuditEntryTag.decision, decision);
        // The job may be from another shard, whose erasure is due now. This makes it due here too.
        s.archive.deletedSinceMs = 1;
      }
    }),
  ],
  queries: {
    /** Returns the creation time of each job that an event or a delivery quotes, by the job's sequence number. */
    quotedJobs: (s) => new Map(Array.from(allQuotes(s), ({ seq, createdMs }) => [seq, createdMs])),
    /** Returns the audit records that have a note about one job, or the name of its step. */
    auditedJobNotes(s) {
      const found = [];
      for (const row of auditTable.rows(s)) {
        const r = row.read(new AuditEntryReader());
        const isQuoting = r.hasNote || decisionWithoutStep(s, r) !== undefined;
        const jobId = isQuoting ? r.subject : "";
        if (parseJobId(jobId)) found.push({ serial: row.serial, namespace: s.namespaceNames[row.namespace], jobId });
      }
      return found;
    },
  },
  properties: { deletions: (s): number => s.archive.deletions },
  hooks: {
    /** Makes an erasure due, because the jobs whose steps the audit log has named may be gone already. */
    levelReached(s) {
      const namesStep = auditTable
        .rows(s)
        .some((row) => decisionWithoutStep(s, row.read(new AuditEntryReader())) !== undefined);
      if (namesStep) s.archive.deletedSinceMs = 1;
    },
  },
});

/**
 * At engine level 1, a decision named its step: `approved hold_1 (kind reservation, step "draft", $6)`. Returns such a
 * text without the step, and undefined for any other.
 */
function decisionWithoutStep(s: State, r: AuditEntryReader): string | undefined {
  const text = s.level >= 2 ? r.decision : "";
  const parts = /^(\w+ [^ ]+ \(kind \w+), step .*?((?:, \$[\d.e+-]+)?\))$/s.exec(text);
  return parts === null ? undefined : parts[1] + parts[2];
}

/** The data of these events comes from the handler, or names one of its steps or signals. */
const quotingTypes = ["progress", "signalled", "held", "approved", "rejected", "revised", "completed"] as const;
const quotingTypesOf = ({ level }: State) => (level >= 2 ? quotingTypes : (["progress"] as const));

function* quotesInEvents(s: State, lastSeq: number): Generator<Quote> {
  const { events } = s;
  const quoting: readonly number[] = quotingTypesOf(s).map((type) => EventType[type]);
  for (let n = events.firstSeq; n <= Math.min(lastSeq, events.lastSeq); n++) {
    const slot = events.slot(n);
    const extra = events.extraAt(slot);
    const seq = events.jobSeqAt(slot);
    if (extra === undefined || seq === 0) continue;
    const isDataQuote = quoting.includes(events.typeAt(slot));
    if (extra.reason.length > 0 || (isDataQuote && extra.data.length > 0))
      yield { seq, createdMs: events.jobCreatedMsAt(slot), erase: () => events.erase(slot, !isDataQuote) };
  }
}

/** The response to a signal names the step that has received it, and is kept for a retry of the request. */
function* quotesInResponses({ requestIds }: State): Generator<Quote> {
  for (let entry = requestIds.oldest; entry !== -1; entry = requestIds.following(entry)) {
    if (requestIds.verb(entry) !== Verb.SIGNAL) continue;
    const { jobId, step } = decode(SignalJobResponseSchema, requestIds.response(entry));
    const id = parseJobId(jobId);
    if (id === undefined || step === "") continue;
    const erase = (): void => requestIds.replaceResponse(entry, encode(SignalJobResponseSchema, { jobId }));
    yield { seq: id.seq40, createdMs: id.createdMs, erase };
  }
}

function* allQuotes(s: State): Generator<Quote> {
  yield* quotesInEvents(s, Infinity);
  if (s.level >= 2) yield* quotesInResponses(s);
  const quoting = quotingTypesOf(s);
  for (const row of deliveryTable.rows(s)) {
    const r = readDeliveryText(row);
    const isDataQuote = quoting.some((type) => type === r.type);
    const quoted = isDataQuote ? (["reason", "dataJson"] as const) : (["reason"] as const);
    const fields = quoted.filter((field) => r[`${field}Bytes`].length > 0);
    if (r.jobSeq === 0 || fields.length === 0) continue;
    const erase = (): void => {
      for (const field of fields) row.bytes = replaceField(row.bytes, WebhookDeliveryTextTag[field], "");
    };
    yield { seq: r.jobSeq, createdMs: r.jobCreatedMs, erase };
  }
}
