// Writes documents. A document is a small named text value that the server keeps in its replicated state, for example
// the settings of a subscription.

import { toBinary } from "@bufbuild/protobuf";
import { PutDocumentCommandSchema } from "@corvo/gen/corvo/internal/v1/document_pb.js";
import { isRefusal, toMessage, Verb } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { toRpcError } from "../util/messages.js";
import { submitChecked } from "./changes.js";
import { callerOf } from "./context.js";
import type { RpcDeps } from "./deps.js";

export interface DocumentToPut {
  name: string;
  /** The document's content. Pass an empty string to delete the document. */
  text: string;
  /** When the document expires, in Unix milliseconds. With 0, it never expires. */
  expiresMs?: number;
  /** If this is set, the write succeeds only if the document has this revision. 0 means that it must not exist yet. */
  replaces?: number;
}

/**
 * Stores a document (a small named text value in the replicated state) in the caller's namespace. Resolves
 * when the write has been committed to the Raft log and applied.
 */
export async function putDocument(deps: RpcDeps, call: Call, document: DocumentToPut): Promise<void> {
  const { name, text, expiresMs = 0, replaces } = document;
  const put = toMessage(PutDocumentCommandSchema, {
    name,
    text,
    expiresMs,
    checked: replaces !== undefined,
    revision: replaces,
  });
  const body = toBinary(PutDocumentCommandSchema, put);
  const command = { ...callerOf(call), verb: Verb.PUT_DOCUMENT, requestHash: undefined, body };
  const response = await submitChecked(deps, call, command);
  if (isRefusal(response)) throw toRpcError(response);
}
