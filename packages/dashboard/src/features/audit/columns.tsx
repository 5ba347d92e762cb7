// The table columns for entries of the audit log.
import type { AuditLog } from "@corvo/gen/corvo/v1/auth_pb.js";
import { useNow } from "../../api/server-status.js";
import { JobLink } from "../../components/job-link.js";
import type { Column } from "../../components/table.js";
import { changeText } from "../../words/audit.js";
import { bothZones, clock } from "../../words/time.js";

export const auditColumns: Column<AuditLog>[] = [
  { title: "Time", phone: 4, className: "muted", cell: ({ createdAt }) => <Time at={Date.parse(createdAt)} /> },
  { title: "User", phone: 2, cell: ({ principal }) => <b>{principal}</b> },
  { title: "Role", className: "muted", low: true, cell: ({ role }) => role },
  { title: "Action", phone: 1, cell: (log) => <Change log={log} /> },
  { title: "Note", className: "muted", low: true, cell: ({ note }) => note && <span title={note}>{note}</span> },
  {
    title: "Result",
    phone: 3,
    number: true,
    cell: ({ statusCode }) =>
      statusCode < 400 ? (
        <span className="muted" title={`HTTP ${statusCode}`}>
          success
        </span>
      ) : (
        <span className="tone s-dead" title={`HTTP ${statusCode}`}>
          {statusCode < 500 ? "rejected" : "failed"}
        </span>
      ),
  },
];

/** The path has all that the words leave out. */
function Change({ log: { method, path, subject, decision } }: { log: AuditLog }) {
  return (
    <span title={`${method} ${path}${decision && `\n${decision}`}`}>
      {changeText(method, path)}{" "}
      {/^job_\w{20,}$/.test(subject) ? <JobLink id={subject} /> : <span className="muted">{subject}</span>}
      {decision && <span className="muted"> {decision}</span>}
    </span>
  );
}

function Time({ at }: { at: number }) {
  return <time title={bothZones(at)}>{clock(at, useNow())}</time>;
}
