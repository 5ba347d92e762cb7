// The page that lists workers.

import { ClusterService, type Worker } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { shortQueueList } from "@corvo/sdk/where";
import { call } from "../../api/call.js";
import { serverNow } from "../../api/server-status.js";
import { corvo } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { Age, Slots, StateMark } from "../../components/data.js";
import { Menu, type MenuItem } from "../../components/menu.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, LoadingLive } from "../../components/panel-state.js";
import { queuesOf, workerKey } from "../../components/queue-texts.js";
import { type Column, DataTable, useStableOrder } from "../../components/table.js";
import { usePolled } from "../../live/use-polled.js";
import { Link } from "../../router/link.js";
import { at } from "../../router/location.js";
import { pausedText } from "../../words/pauses.js";

const { quietWorker, stopWorker, resumeWorker, listWorkers } = ClusterService.method;
const quiet = (id: string) => call(quietWorker, { id }, corvo("worker", "quiet", id));
const stop = (id: string) => call(stopWorker, { id }, corvo("worker", "stop", id));
const resumeCall = (id: string, pauseId: string) => call(resumeWorker, { id, pauseId }, corvo("worker", "resume", id));

export default function WorkersPage() {
  const all = usePolled("workers");
  const silentFirst = (a: Worker, b: Worker): number =>
    Number(b.offline) - Number(a.offline) || a.id.localeCompare(b.id);
  const rows = useStableOrder(all?.toSorted(silentFirst) ?? [], workerKey, "silence");
  const silent = all?.filter(({ offline }) => offline).length ?? 0;
  return (
    <>
      <PageHead
        title="Workers"
        call={call(listWorkers, {}, corvo("worker", "list"))}
        count={all && String(all.length)}
        summary={
          all && (
            <b>
              {silent > 0
                ? `${silent} of ${all.length} workers ${silent === 1 ? "has" : "have"} not been seen for over a minute.`
                : all.length > 0
                  ? "All workers have been seen within the last minute."
                  : "No workers are connected."}
            </b>
          )
        }
      />
      {all === undefined ? (
        <LoadingLive needs={[listWorkers]} />
      ) : all.length === 0 ? (
        <Empty title="No workers" command="corvo run -q hello -- cat">
          A worker appears here as soon as it starts fetching jobs.
        </Empty>
      ) : (
        <WorkerTable workers={rows} />
      )}
    </>
  );
}

export function WorkerTable({ workers }: { workers: readonly Worker[] }) {
  return <DataTable label="Workers" layout="t-workers" columns={columns} rows={workers} idOf={workerKey} />;
}

const columns: Column<Worker>[] = [
  {
    title: "Worker",
    phone: 1,
    className: "name",
    cell: ({ id }) => <Link to={at("workers", id)}>{id}</Link>,
  },
  { title: "Status", phone: 3, cell: (worker) => <Status worker={worker} /> },
  { title: "Host", className: "muted", cell: ({ hostname }) => hostname || "–" },
  {
    title: "SDK",
    className: "muted",
    low: true,
    cell: ({ sdk, sdkVersion }) => `${sdk.replace(/^corvo-/, "")} ${sdkVersion}`.trim() || "–",
  },
  { title: "Queues", phone: 2, cell: (worker) => shortQueueList(queuesOf(worker), worker.patterns, ", ") },
  {
    title: "Running",
    number: true,
    cell: ({ active, slots }) => <Slots used={Number(active)} limit={slots} unlimited="" />,
  },
  {
    title: "Last seen",
    number: true,
    phone: 4,
    cell: ({ lastHeartbeat }) => <Age since={Date.parse(lastHeartbeat)} />,
  },
  {
    title: "Uptime",
    number: true,
    low: true,
    cell: ({ offline, startedAt }) => <Age since={offline ? undefined : Date.parse(startedAt)} />,
  },
  { title: "Actions", quiet: true, className: "row-more", cell: (worker) => <Actions worker={worker} /> },
];

function Status({ worker }: { worker: Worker }) {
  if (worker.offline) return <StateMark state="dead" icon="offline" word="offline" />;
  if (worker.order !== "")
    return <StateMark state="held" icon="pause" word={worker.order === "stop" ? "stopping" : "quiet"} />;
  return worker.active > 0n ? <StateMark state="active" word="has jobs" /> : <span className="faint">idle</span>;
}

function Actions({ worker }: { worker: Worker }) {
  const { id, order, pauseId } = worker;
  const hint = pausedText(worker, serverNow());
  const act = useAct();
  const resume = (seenId: string): void => void act(resumeCall(id, seenId), { done: `Resumed ${id}` });
  const items: MenuItem[] = [
    ...(order === ""
      ? [
          {
            label: "Quiet",
            hint: "take no new jobs",
            icon: "pause" as const,
            call: quiet(id),
            act: () => void act(quiet(id), { done: `${id} will take no new jobs`, undoPause: resume }),
          },
        ]
      : [
          { label: "Resume", icon: "resume" as const, hint, call: resumeCall(id, pauseId), act: () => resume(pauseId) },
        ]),
    {
      label: "Stop",
      icon: "cancelled",
      call: stop(id),
      hint: "after its running jobs finish",
      act: () => void act(stop(id), { done: `${id} will stop when its running jobs finish` }),
    },
  ];
  return <Menu kind="quiet" icon="more" label={`Actions for ${id}`} items={items} />;
}
