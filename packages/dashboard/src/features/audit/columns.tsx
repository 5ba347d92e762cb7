// The table columns for entries of the audit log.
import type { AuditLog } from "@corvo/gen/corvo/v1/auth_pb.js";
import { useState } from "react";
import { createPortal } from "react-dom";
import { useNow } from "../../api/server-status.js";
import { Button } from "../../components/button.js";
import type { Column } from "../../components/table.js";
import { changeText, outcomeText } from "../../words/audit.js";
import { bothZones, clock } from "../../words/time.js";
import { EntryDialog, Subject, User } from "./entry-dialog.js";

export const auditColumns: Column<AuditLog>[] = [
  {
    title: "Time",
    phone: 4,
    wraps: true,
    className: "muted",
    cell: ({ createdAt }) => <Time at={Date.parse(createdAt)} />,
  },
  { title: "User", phone: 2, wraps: true, cell: (log) => <User log={log} /> },
  { title: "Namespace", wraps: true, className: "muted", cell: ({ namespace }) => namespace },
  { title: "Action", phone: 1, wraps: true, cell: (log) => <Action log={log} /> },
  { title: "Change", phone: 5, wraps: true, cell: outcomeText },
  { title: "Details", phone: 3, quiet: true, number: true, cell: (log) => <Details log={log} /> },
];

function Action({ log }: { log: AuditLog }) {
  const { method, path, statusCode } = log;
  return (
    <>
      {statusCode >= 400 && <span className="tone s-dead">{statusCode < 500 ? "Rejected" : "Failed"}: </span>}
      {changeText(method, path)} <Subject log={log} />
    </>
  );
}

function Details({ log }: { log: AuditLog }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button kind="quiet" icon="more" label={`Details of entry ${log.id}`} onClick={() => setOpen(true)} />
      {isOpen && createPortal(<EntryDialog log={log} onClose={() => setOpen(false)} />, document.body)}
    </>
  );
}

function Time({ at }: { at: number }) {
  return <time title={bothZones(at)}>{clock(at, useNow())}</time>;
}
