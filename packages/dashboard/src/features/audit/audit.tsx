// The page that shows the audit log.
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { call } from "../../api/call.js";
import { useSession } from "../../api/session.js";
import { corvo, flag } from "../../api/shell.js";
import { Button } from "../../components/button.js";
import { Icon } from "../../components/icon.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { navigate, useQueryParameter, withQuery } from "../../router/location.js";
import { count } from "../../words/numbers.js";
import { auditColumns } from "./columns.js";

const { listAuditLogs } = AuthService.method;
const pageSize = 100;

export default function AuditPage() {
  const { who } = useSession();
  const [principal] = useQueryParameter("by");
  const [subject] = useQueryParameter("about");
  const [from] = useQueryParameter("from", "0");
  const [until] = useQueryParameter("until");
  const offset = Math.max(0, Number.parseInt(from, 10) || 0);
  const request = { principal, subject, until, offset, limit: pageSize };
  const logs = useLive(listAuditLogs, request, { everyMs: offset === 0 ? 5000 : false });
  const total = Number(logs.data?.total ?? 0);
  // Offsets count from the newest row that the first page had, so that later changes do not move the rows.
  const newest = until || (logs.isPlaceholderData ? undefined : logs.data?.auditLogs[0]?.createdAt);
  const turnTo = (next: number): void =>
    navigate(
      withQuery("audit-logs", {
        by: principal,
        about: subject,
        ...(next > 0 && { from: String(next), until: newest }),
      }),
    );
  const flags = [
    ...flag("principal", principal),
    ...flag("subject", subject),
    ...flag("until", until),
    ...flag("offset", offset || undefined),
  ];
  const filter = (changed: { by?: string; about?: string }): void =>
    navigate(withQuery("audit-logs", { by: principal, about: subject, ...changed }), { replace: true });
  return (
    <>
      <PageHead
        title="Audit log"
        call={call(listAuditLogs, request, corvo("audit", ...flags))}
        summary={
          logs.data && (
            <>
              <b>{count(total, "entry", "entries")}.</b>
              {who.namespace === "default" && !who.serverAdmin && " Changes made by admins are only visible to admins."}
            </>
          )
        }
      >
        <label className="field">
          <Icon name="filter" />
          <input
            type="search"
            data-query
            aria-label="Filter by user"
            placeholder="User or API key name"
            value={principal}
            onChange={(event) => filter({ by: event.target.value })}
          />
        </label>
        <label className="field">
          <Icon name="filter" />
          <input
            type="search"
            aria-label="Filter by subject"
            placeholder="Queue, job or setting"
            value={subject}
            onChange={(event) => filter({ about: event.target.value })}
          />
        </label>
        <Button blocked={offset === 0 ? "This is the first page" : undefined} onClick={() => turnTo(offset - pageSize)}>
          Newer
        </Button>
        <Button
          blocked={offset + pageSize >= total ? "This is the last page" : newest ? undefined : "This page is loading"}
          onClick={() => turnTo(offset + pageSize)}
        >
          Older
        </Button>
      </PageHead>
      <Loaded query={logs}>
        {({ auditLogs }) =>
          auditLogs.length === 0 ? (
            <Empty title="No audit log entries">Changes made by users and applications appear here.</Empty>
          ) : (
            <DataTable
              label="Audit log, newest first"
              layout="t-audit"
              columns={auditColumns}
              rows={auditLogs}
              idOf={({ id }) => String(id)}
            />
          )
        }
      </Loaded>
    </>
  );
}
