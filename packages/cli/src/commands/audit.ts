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

export const auditLog: CommandSpec = {
  name: "audit",
  summary: "show the audit log of changes, newest first",
  watch: true,
  list: true,
  examples: ["corvo audit", "corvo audit --principal ada --limit 20", "corvo audit --path /api/v1/queues -o json"],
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
        { title: "TIME", value: (row) => session.time(row.created_at) },
        { title: "PRINCIPAL", value: (row) => row.principal },
        { title: "ROLE", value: (row) => row.role, wide: true },
        { title: "NAMESPACE", value: (row) => row.namespace },
        { title: "STATUS", value: (row) => row.status_code },
        { title: "CALL", value: (row) => `${row.method} ${row.path}`, cut: true },
        { title: "NOTE", value: (row) => row.note ?? "", spare: true },
        { title: "DECISION", value: (row) => row.decision ?? "", spare: true },
      ],
    });
  },
};
