// The page that shows which workflows are parked, and at which steps the others are waiting.
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { QueueService, type WaitingStep, WaitKind } from "@corvo/gen/corvo/v1/queue_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { useSession } from "../../api/session.js";
import { corvo, flag } from "../../api/shell.js";
import { Button } from "../../components/button.js";
import { Amount, StateMark } from "../../components/data.js";
import { Icon, type IconName } from "../../components/icon.js";
import { Menu } from "../../components/menu.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { type Column, DataTable, type Sorting, sortRows, useStableOrder } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { useQueryParameter, withQuery } from "../../router/location.js";
import { jobsWhere } from "../../words/addresses.js";
import { exactly } from "../../words/conditions.js";
import { age, count } from "../../words/numbers.js";
import { actionWords, type BulkAction } from "../bulk/actions.js";
import { PlanDialog } from "../bulk/plan-dialog.js";
import { Parked, useParkedCount } from "./parked.js";

const { listWaitingSteps } = QueueService.method;
const stepsShown = 200;
/** The most that the server returns. */
const stepsMax = 1000;
const bulkActions: readonly BulkAction[] = ["retry", "hold", "move", "cancel", "delete"];

/** For each kind of wait, its word in a search, its label and its icon. */
const kinds: Readonly<Record<number, { term: string; label: string; icon: IconName }>> = {
  [WaitKind.SIGNAL]: { term: "signal", label: "a signal", icon: "tail" },
  [WaitKind.SLEEP]: { term: "sleep", label: "a sleep to end", icon: "scheduled" },
  [WaitKind.QUESTION]: { term: "question", label: "an answer", icon: "held" },
  [WaitKind.CHILD]: { term: "child", label: "child jobs", icon: "children" },
  [WaitKind.RACE]: { term: "race", label: "a race to end", icon: "workflows" },
  [WaitKind.ATTEMPT]: { term: "attempt", label: "its next attempt", icon: "scheduled" },
};

const toneOf = ({ waitingFor }: WaitingStep) => (waitingFor === WaitKind.QUESTION ? "held" : "waiting");

/** Returns the search for the jobs of a row. */
function queryOf({ queue, step, waitingFor }: WaitingStep): string {
  const atStep = step === "" ? "" : ` step:${exactly(step)}`;
  return `queue:${exactly(queue)}${atStep} waiting_for:${kinds[waitingFor].term}`;
}

export default function WorkflowsPage() {
  const session = useSession();
  const [queue, setQueue] = useQueryParameter("queue");
  const [limit, setLimit] = useState(stepsShown);
  const found = useLive(listWaitingSteps, { queue, limit });
  const parked = useParkedCount(queue);
  const [sorting, setSorting] = useState<Sorting>({ title: "Jobs", down: true });
  const [plan, setPlan] = useState<{ action: BulkAction; query: string }>();
  const rows = useStableOrder(
    sortRows(found.data?.steps ?? [], columns, sorting),
    queryOf,
    JSON.stringify([sorting, queue]),
  );
  const actions: Column<WaitingStep> = {
    title: "Actions",
    quiet: true,
    className: "row-more",
    // No search selects exactly the jobs of the row that combines other steps.
    cell: (row) =>
      row.step !== "" && (
        <Menu
          kind="quiet"
          icon="more"
          label={`Actions for the jobs at ${row.step} in ${row.queue}`}
          items={bulkActions.map((action) => ({
            label: `${actionWords[action].verb} jobs`,
            icon: actionWords[action].icon,
            method: BulkService.method.bulk,
            needs: session.lacksForBulk(action),
            act: () => setPlan({ action, query: `${queryOf(row)}${action === "retry" ? " state:waiting" : ""}` }),
          }))}
        />
      ),
  };
  return (
    <>
      <PageHead
        title="Workflows"
        call={call(listWaitingSteps, { queue }, corvo("job", "waiting-steps", ...flag("queue", queue)))}
        summary={
          <>
            {parked > 0n && <b>{count(parked, "workflow is", "workflows are")} parked. </b>}
            {found.data?.steps.length ? <Summary {...found.data} queue={queue} /> : undefined}
          </>
        }
      >
        {queue !== "" && <Button onClick={() => setQueue("")}>Show all queues</Button>}
      </PageHead>
      <Parked key={queue} queue={queue} parked={parked} />
      <Loaded query={found}>
        {({ steps, omitted }) =>
          steps.length === 0 ? (
            <Empty title={`No jobs are waiting at a step${queue && ` in ${queue}`}`}>
              A job with durable steps appears here while it sleeps, or waits for a signal, an answer or a child job.
            </Empty>
          ) : (
            <>
              <DataTable
                label="Waiting steps"
                layout="t-workflows"
                columns={[...columns, actions]}
                rows={rows}
                idOf={queryOf}
                sorting={sorting}
                onSort={setSorting}
              />
              <p className="table-note">
                {omitted > 0 && <b>The list leaves out {count(omitted, "step")} with fewer jobs. </b>}
                {omitted > 0 &&
                  (limit < stepsMax ? (
                    <>
                      <Button onClick={() => setLimit(stepsMax)}>Show more</Button>{" "}
                    </>
                  ) : (
                    queue === "" && "Choose a queue to see its steps. "
                  ))}
                In a step's name, * stands for a number or an ID. A job that is waiting at several steps counts in each
                of their rows.
              </p>
            </>
          )
        }
      </Loaded>
      {plan && <PlanDialog action={plan.action} scope={{ query: plan.query }} onClose={() => setPlan(undefined)} />}
    </>
  );
}

function Summary({ steps, jobs, queue }: { steps: readonly WaitingStep[]; jobs: bigint; queue: string }) {
  const longest = steps.reduce((a, b) => (b.longestWaitMs > a.longestWaitMs ? b : a));
  return (
    <>
      <b>
        {count(jobs, "job is", "jobs are")} waiting at a step{queue && ` in ${queue}`}.
      </b>{" "}
      The longest wait is {age(Number(longest.longestWaitMs))}
      {longest.step && `, at ${longest.step}`}
      {queue === "" && ` in ${longest.queue}`}.
    </>
  );
}

const columns: Column<WaitingStep>[] = [
  {
    title: "Step",
    phone: 1,
    order: ({ step }) => step,
    cell: (row) =>
      row.step === "" ? (
        <span className="muted">Other steps</span>
      ) : (
        <Link to={jobsWhere(queryOf(row))} title={row.step}>
          <span className={`on-phone tone s-${toneOf(row)}`}>
            <Icon name={kinds[row.waitingFor].icon} small />
          </span>
          <b>{row.step}</b>
        </Link>
      ),
  },
  {
    title: "Queue",
    phone: 2,
    order: ({ queue }) => queue,
    cell: ({ queue }) => <Link to={withQuery("workflows", { queue })}>{queue}</Link>,
  },
  {
    title: "Waiting for",
    order: ({ waitingFor }) => waitingFor,
    cell: (row) => (
      <StateMark state={toneOf(row)} icon={kinds[row.waitingFor].icon} word={kinds[row.waitingFor].label} />
    ),
  },
  {
    title: "Jobs",
    phone: 3,
    number: true,
    order: ({ jobs }) => Number(jobs),
    cell: (row) => <Amount value={row.jobs} />,
  },
  {
    title: "Typical wait",
    number: true,
    order: ({ medianWaitMs }) => Number(medianWaitMs),
    cell: ({ medianWaitMs }) => <span title="The median wait so far">{age(Number(medianWaitMs))}</span>,
  },
  {
    title: "Longest wait",
    phone: 4,
    number: true,
    order: ({ longestWaitMs }) => Number(longestWaitMs),
    cell: ({ longestWaitMs }) => (
      <>
        <span className="on-phone">longest </span>
        {age(Number(longestWaitMs))}
      </>
    ),
  },
];
