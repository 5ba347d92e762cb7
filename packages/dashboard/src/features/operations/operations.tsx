// The page that lists bulk operations.
import { BulkService, type BulkTask } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { call } from "../../api/call.js";
import { corvo } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { Age, Bar } from "../../components/data.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { exact } from "../../words/numbers.js";
import { resultText } from "../../words/operations.js";
import { msOf } from "../../words/time.js";
import { actionText, actionWords, type BulkAction } from "../bulk/actions.js";

const { listBulkTasks, cancelBulkTask } = BulkService.method;

export default function OperationsPage() {
  const tasks = useLive(listBulkTasks, {}, { everyMs: 1000 });
  const running = tasks.data?.tasks.filter((task) => !isOver(task)).length ?? 0;
  return (
    <>
      <PageHead
        title="Bulk operations"
        call={call(listBulkTasks, {}, corvo("operation", "list"))}
        summary={tasks.data && <b>{running === 0 ? "No bulk operations are running." : `${running} running.`}</b>}
      />
      <Loaded query={tasks}>
        {({ tasks: all }) =>
          all.length === 0 ? (
            <Empty title="No bulk operations in the last 24 hours">
              When you retry, move or delete all jobs that match a search, the progress appears here. The operation
              continues if you close this page.
            </Empty>
          ) : (
            <>
              <DataTable label="Operations" layout="t-operations" columns={columns} rows={all} idOf={({ id }) => id} />
              <p className="table-note">A finished operation is listed for 24 hours.</p>
            </>
          )
        }
      </Loaded>
    </>
  );
}

const isOver = ({ finishedAt }: BulkTask): boolean => finishedAt !== undefined;

const columns: Column<BulkTask>[] = [
  {
    title: "Operation",
    phone: 1,
    className: "name",
    cell: ({ action, total, moveToQueue }) => {
      const known = Object.hasOwn(actionWords, action);
      const text = known ? actionText(action as BulkAction, total) : `${action}: ${exact(total)} jobs`;
      return moveToQueue === "" ? text : `${text} to ${moveToQueue}`;
    },
  },
  { title: "Started by", className: "muted", cell: ({ principal }) => principal || "–" },
  { title: "Started", number: true, phone: 4, cell: ({ createdAt }) => <Age since={msOf(createdAt)} /> },
  { title: "Progress", phone: 3, cell: (task) => <Progress task={task} /> },
  { title: "Result", phone: 2, wraps: true, className: "muted", cell: (task) => <Result task={task} /> },
  { title: "Stop", quiet: true, className: "over", cell: (task) => !isOver(task) && <Stop id={task.id} /> },
];

function Progress({ task }: { task: BulkTask }) {
  const share = task.total > 0n ? Number(task.processed) / Number(task.total) : 0;
  if (isOver(task)) return <span className="muted">{task.status.replace("_", " ")}</span>;
  return (
    <span className="pair">
      <Bar share={share} tone="active" />
      <span className="n">{Math.floor(share * 100)} %</span>
    </span>
  );
}

function Result({ task }: { task: BulkTask }) {
  if (task.error !== "") return <span className="tone s-dead">{task.error}</span>;
  const text = resultText(task);
  const hasSkipped = Object.keys(task.skipped).length > 0;
  return <span className={hasSkipped ? "tone s-held" : undefined}>{text}</span>;
}

function Stop({ id }: { id: string }) {
  const act = useAct();
  const stop = call(cancelBulkTask, { id }, corvo("operation", "cancel", id));
  return (
    <ActionButton
      call={stop}
      onClick={() => void act(stop, { done: "Stopping the operation. Jobs that were already changed stay changed" })}
    >
      Stop
    </ActionButton>
  );
}
