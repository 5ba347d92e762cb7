import { decodeUtf8 } from "@corvo/protocol";
import type { State } from "../state/state.js";
import type { Tenant } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";
import { DocumentNumber } from "./put.js";

/** A document that a part of the server keeps for a namespace. Times are Unix milliseconds. */
export interface DocumentRecord {
  name: string;
  text: string;
  /** Number of its namespace; 0: `default`. */
  namespace: number;
  /** 1, and one more with each change. */
  revision: number;
  createdMs: number;
  updatedMs: number;
  /** 0: never. */
  expiresMs: number;
}

const encoder = new TextEncoder();

/** The document of the tenant with this name. */
export function documentNamed(s: State, { namespace }: Tenant, name: string): DocumentRecord | undefined {
  const key = encoder.encode(name);
  const row = s.entities.find(EntityKind.document, namespace, key, 0, key.length);
  return row === -1 ? undefined : documentRecord(s, row);
}

/** The documents whose names begin so, of all namespaces, oldest first. */
export function allDocuments(s: State, prefix: string): DocumentRecord[] {
  const found: DocumentRecord[] = [];
  for (let row = s.entities.first(EntityKind.document); row !== -1; row = s.entities.following(row)) {
    const record = documentRecord(s, row);
    if (record.name.startsWith(prefix)) found.push(record);
  }
  return found;
}

/** The first `max` documents that the tenant may see whose names begin with `prefix` and follow `after`, by name. */
export function documentsAfter(s: State, tenant: Tenant, prefix: string, after: string, max: number): DocumentRecord[] {
  const { entities: e } = s;
  const found: { name: string; row: number }[] = [];
  for (let row = e.first(EntityKind.document); row !== -1; row = e.following(row)) {
    if (!tenant.allNamespaces && e.namespace(row) !== tenant.namespace) continue;
    const name = decodeUtf8(e.keyOf(row));
    if (name.startsWith(prefix) && name > after) found.push({ name, row });
  }
  found.sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
  return found.slice(0, max).map(({ row }) => documentRecord(s, row));
}

function documentRecord({ entities: e }: State, row: number): DocumentRecord {
  return {
    name: decodeUtf8(e.keyOf(row)),
    text: decodeUtf8(e.textOf(row)),
    namespace: e.namespace(row),
    revision: e.num(row, DocumentNumber.revision),
    createdMs: e.num(row, DocumentNumber.createdMs),
    updatedMs: e.num(row, DocumentNumber.updatedMs),
    expiresMs: e.dueMs(row),
  };
}
