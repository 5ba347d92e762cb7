import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodePutDocumentCommand } from "@corvo/gen/corvo/internal/v1/document_fast.js";
import { isRefusal, Verb } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import type { Group } from "../group.js";
import { submitStep } from "../rpc/changes.js";
import { callerOf, toRpcError } from "../rpc/context.js";

export interface DocumentToPut {
  name: string;
  /** Empty: deletes the document. */
  text: string;
  /** Unix milliseconds. 0: never. */
  expiresMs?: number;
  /** The revision that it replaces, 0: none. Undefined: any. */
  replaces?: number;
}

/** Stores a document in the caller's tenant. Resolves when it is on disk. */
export async function putDocument(group: Group, call: Call, document: DocumentToPut): Promise<void> {
  const { name, text, expiresMs = 0, replaces } = document;
  const w = new Writer(256);
  encodePutDocumentCommand(w, { name, text, expiresMs, checked: replaces !== undefined, revision: replaces ?? 0 });
  const command = { ...callerOf(call), verb: Verb.PUT_DOCUMENT, requestHash: undefined, body: w.copy() };
  const answer = await submitStep(group, call, command);
  if (isRefusal(answer)) throw toRpcError(answer);
}
