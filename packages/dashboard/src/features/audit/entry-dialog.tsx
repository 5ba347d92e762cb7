// The dialog that shows all that the audit log knows about one request.
import { skipToken } from "@connectrpc/connect-query";
import { type AuditLog, AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { Dialog } from "../../components/dialog.js";
import { type Fact, FactList } from "../../components/fact-list.js";
import { JobLink } from "../../components/job-link.js";
import { useLive } from "../../live/use-live.js";
import { changeText, settingText, valueText } from "../../words/audit.js";
import { count, exact } from "../../words/numbers.js";
import { bothZones } from "../../words/time.js";

export function EntryDialog({ log, onClose }: { log: AuditLog; onClose(): void }) {
  const { id, method, path, statusCode, changes, omittedChanges, jobCount } = log;
  const asked = jobCount > log.jobIds.length ? { id } : skipToken;
  const { jobIds } = useLive(AuthService.method.listAuditLogs, asked, { everyMs: false }).data?.auditLogs[0] ?? log;
  const facts: Fact[] = [
    ["Time", bothZones(Date.parse(log.createdAt))],
    ["User", <User key="user" log={log} />],
    ["Role", log.role],
    ["Namespace", log.namespace],
    ["Subject", log.subject && <Subject key="subject" log={log} />],
    ["Outcome", log.decision],
    ["Note", log.note],
    ["Request", `${method} ${path} (HTTP ${statusCode})`],
  ];
  return (
    <Dialog title={changeText(method, path)} onClose={onClose}>
      <FactList className="audit-facts" facts={facts} />
      {changes.length > 0 && (
        <>
          <h3>Changes</h3>
          <FactList className="audit-facts" facts={changes.map((one) => [settingText(one), valueText(one)])} />
        </>
      )}
      {omittedChanges > 0 && <p>{count(omittedChanges, "further change was", "further changes were")} not recorded.</p>}
      {jobCount > 0n && (
        <>
          <h3>
            {jobCount > jobIds.length && `The first ${exact(jobIds.length)} of `}
            {count(jobCount, "job")}
          </h3>
          <ul className="audit-jobs">
            {jobIds.map((jobId) => (
              <li key={jobId}>
                <JobLink id={jobId} />
              </li>
            ))}
          </ul>
        </>
      )}
    </Dialog>
  );
}

export function User({ log: { principal, keyHashPrefix } }: { log: AuditLog }) {
  return (
    <>
      <b>{principal}</b> <span className="muted mono">{keyHashPrefix}</span>
    </>
  );
}

export function Subject({ log: { subject, subjectName } }: { log: AuditLog }) {
  if (/^job_\w{20,}$/.test(subject)) return <JobLink id={subject} />;
  const keyHashPrefix = /^[0-9a-f]{64}$/.test(subject) ? subject.slice(0, 8) : undefined;
  return (
    <span className="muted">
      {keyHashPrefix ? subjectName : subjectName || subject} <span className="mono">{keyHashPrefix}</span>
    </span>
  );
}
