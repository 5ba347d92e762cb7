// Small texts that other parts of the server store for a namespace, such as subscriptions. A document can expire.

import { type PutDocumentCommand, PutDocumentCommandSchema } from "@corvo/gen/corvo/internal/v1/document_pb.js";
import { quoted, type Refusal, refuse, Verb } from "@corvo/protocol";
import { defineFeature, internalCommand, onTimer, perEngine } from "../../core/feature.js";
import { memoryRefusal } from "../../core/memory.js";
import { quotaExceeded } from "../../core/quotas.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { encodeUtf8, textOf } from "../../core/tables/bytes.js";
import { tenantName } from "../../core/tenant.js";

/** A document that a part of the server keeps for a namespace. Times are Unix milliseconds. */
export interface DocumentRecord {
  name: string;
  text: string;
  /** The number of the document's namespace, which is 0 for `default`. */
  namespace: number;
  /** The revision starts at 1, and increases with each change. */
  revision: number;
  createdMs: number;
  updatedMs: number;
  /** When the document expires, or 0 if it never does. */
  expiresMs: number;
}

/** The key is the document's name. */
const table = defineTable({
  kind: 58,
  owner: "namespace",
  numbers: ["revision", "createdMs", "updatedMs"],
  allows: () => true,
});
type Document = RowIn<typeof table>;
/** `version` rises when a document is added, removed or gets another text. `bytes` is the memory of each namespace. */
const usage = perEngine(() => ({ version: 0, bytes: new Map<number, number>() }));

export const documents = defineFeature({
  tables: [table],
  commands: [internalCommand(Verb.PUT_DOCUMENT, PutDocumentCommandSchema, putDocument)],
  timers: [onTimer(table, removeDocument)],
  queries: {
    document(s, { namespace }, name: string): DocumentRecord | undefined {
      const document = table.find(s, namespace, name);
      return document && readDocumentRow(document);
    },
    /** Returns the documents of all namespaces whose names start with `prefix`, oldest first. */
    allDocuments: (s, _tenant, prefix: string): DocumentRecord[] =>
      [...table.rows(s)].filter(({ key }) => key.startsWith(prefix)).map(readDocumentRow),
  },
  properties: { documentsVersion: (s): number => usage(s).version },
  hooks: {
    restored(s) {
      usage(s).bytes.clear();
      for (const { namespace, memoryBytes } of table.rows(s)) countChange(s, namespace, memoryBytes);
    },
  },
});

/** Adds or replaces a document, or deletes it if the text is empty. */
function putDocument(s: State, { name, text, checked, revision, expiresMs }: PutDocumentCommand): Refusal | undefined {
  const { namespace } = s.tenant;
  const known = table.find(s, namespace, name);
  if (checked && (known?.revision ?? 0) !== revision)
    return refuse("WRONG_STATE", `${quoted(name)} was changed by another request. Read it again, then retry.`);
  if (text === "") return void (known && removeDocument(s, known));
  const refusal = known ? undefined : (quotaRefusal(s) ?? memoryRefusal(s, namespace));
  if (refusal !== undefined) return refusal;
  const bytesBefore = known?.memoryBytes ?? 0;
  const document = known ?? table.add(s, namespace, name);
  if (textOf(document.bytes) !== text) {
    document.bytes = encodeUtf8(text);
    countChange(s, namespace, document.memoryBytes - bytesBefore);
  }
  document.revision++;
  document.createdMs ||= s.logTimeMs;
  document.updatedMs = s.logTimeMs;
  document.dueMs = Number(expiresMs);
  return undefined;
}

function removeDocument(s: State, document: Document): void {
  const { namespace, memoryBytes } = document;
  document.remove();
  countChange(s, namespace, -memoryBytes);
}

function countChange(s: State, namespace: number, growthBytes: number): void {
  const { bytes } = usage(s);
  usage(s).version++;
  bytes.set(namespace, (bytes.get(namespace) ?? 0) + growthBytes);
}

/** The size is limited too, because the leader keeps all subscriptions decoded, which takes several times as much. */
function quotaRefusal(s: State): Refusal | undefined {
  const what = "subscriptions and topics";
  const name = tenantName(s, s.tenant);
  const { own, ofOthers } = table.share(s, s.tenant.namespace);
  const { bytes } = usage(s);
  const bytesOfOthers = [...bytes].reduce((sum, [namespace, size]) => sum + (namespace === 0 ? 0 : size), 0);
  return (
    quotaExceeded(what, name, own, 10_000, ofOthers, 100_000) ??
    quotaExceeded(
      `bytes of ${what}`,
      name,
      bytes.get(s.tenant.namespace) ?? 0,
      8 * 1024 * 1024,
      bytesOfOthers,
      32 * 1024 * 1024,
    )
  );
}

function readDocumentRow({ key, bytes, namespace, revision, createdMs, updatedMs, dueMs }: Document): DocumentRecord {
  return { name: key, text: textOf(bytes), namespace, revision, createdMs, updatedMs, expiresMs: dueMs };
}
