// `corvo audit` lists the entries of the audit log.

import { methods } from "@corvo/gen/corvo/cli.js";
import type { AuditLog } from "@corvo/gen/corvo/rest-types.js";
import type { CommandSpec } from "../core/command.js";
import { RequestFlags } from "../input/request-flags.js";
import { limitFlag, printPages } from "../output/pages.js";

const filters = new RequestFlags(methods.listAuditLogs.fields, {
  omit: ["limit", "offset"],
  overrides: { path_prefix: "path", namespace: "of-namespace <name>", since: "since <time>", until: "until <time>" },
});

/** Two keys can have the same name, so a key is shown with the start of its hash. */
function subjectOf({ subject = "", subject_name: name }: AuditLog): string {
  if (name === undefined) return subject;
  return /^[0-9a-f]{64}$/.test(subject) ? `${name} (${subject.slice(0, 8)})` : name;
}

function changeOf({ decision, changes = [], omitted_changes: omitted }: AuditLog): string {
  const values = changes.map(
    ({ part, field, before, after }) => `${part ? `${part} ` : ""}${field}: ${before || "none"} -> ${after || "none"}`,
  );
  return [decision, ...values, omitted && `and ${omitted} more`].filter(Boolean).join("; ");
}

export const auditLog: CommandSpec = {
  name: "audit",
  summary: "show the audit log of changes, newest first",
  watch: true,
  list: true,
  examples: ["corvo audit", "corvo audit --principal ada --limit 20", "corvo audit --path /api/v1/queues -o json"],
  notes: ["To see which jobs a bulk action changed, find its entry with -o wide, and run corvo audit --id ID -o json."],
  flags: [
    ...filters.specs,
    limitFlag(100),
    { flags: "--offset <n>", description: "number of entries to skip (default: 0)" },
  ],
  async run(session, _args, flags) {
    const request = await filters.read(session, flags);
    await printPages<AuditLog>(session, flags, {
      rowsField: "audit_logs",
      pageMax: 1000,
      call: (limit, offset) => session.client.call("listAuditLogs", { ...request, limit, offset }),
      next: (response) => {
        const [total, limit, offset] = ["total", "limit", "offset"].map((name) => Number(response.get(name) ?? 0));
        return offset + limit < total ? String(offset + limit) : undefined;
      },
      fromFlag: "--offset",
      name: (row) => String(row.id),
      empty: "No changes",
      columns: [
        { title: "ID", value: (row) => row.id, wide: true },
        { title: "TIME", value: (row) => session.time(row.created_at) },
        { title: "PRINCIPAL", value: (row) => row.principal },
        { title: "KEY", value: (row) => row.key_hash_prefix, wide: true },
        { title: "ROLE", value: (row) => row.role, wide: true },
        { title: "NAMESPACE", value: (row) => row.namespace },
        { title: "STATUS", value: (row) => row.status_code },
        { title: "CALL", value: (row) => `${row.method} ${row.path}`, cut: true },
        { title: "SUBJECT", value: subjectOf, cut: true },
        { title: "CHANGE", value: changeOf, cut: true },
        { title: "NOTE", value: (row) => row.note ?? "", spare: true },
      ],
    });
  },
};
