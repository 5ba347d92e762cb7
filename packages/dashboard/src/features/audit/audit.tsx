import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { call } from "../../api/call.js";
import { Button } from "../../components/button.js";
import { Icon } from "../../components/icon.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { useQueryParameter } from "../../router/location.js";
import { count } from "../../words/numbers.js";
import { corvo, flag } from "../../words/shell.js";
import { auditColumns } from "./columns.js";

const { listAuditLogs } = AuthService.method;
const pageSize = 100;

export default function AuditPage() {
  const [principal, setPrincipal] = useQueryParameter("by");
  const [from, setFrom] = useQueryParameter("from", "0");
  const offset = Math.max(0, Number.parseInt(from, 10) || 0);
  const request = { principal, offset, limit: pageSize };
  const logs = useLive(listAuditLogs, request, { everyMs: offset === 0 ? 5000 : false });
  const total = Number(logs.data?.total ?? 0);
  return (
    <>
      <PageHead
        title="Audit"
        call={call(listAuditLogs, request, corvo("audit", ...flag("principal", principal)))}
        answer={logs.data && <b>{count(total, "change is", "changes are")} recorded.</b>}
      >
        <label className="field">
          <Icon name="filter" />
          <input
            type="search"
            data-query
            aria-label="Who"
            placeholder="Name of a key"
            value={principal}
            onChange={(event) => setPrincipal(event.target.value, true)}
          />
        </label>
        <Button
          blocked={offset === 0 ? "These are the newest" : undefined}
          onClick={() => setFrom(String(Math.max(0, offset - pageSize)))}
        >
          Newer
        </Button>
        <Button
          blocked={offset + pageSize >= total ? "These are the oldest" : undefined}
          onClick={() => setFrom(String(offset + pageSize))}
        >
          Older
        </Button>
      </PageHead>
      <Loaded query={logs}>
        {({ auditLogs }) =>
          auditLogs.length === 0 ? (
            <Empty title="No change is recorded">What people and programs change appears here.</Empty>
          ) : (
            <DataTable
              label="Changes, newest first"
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
