// The panel that shows what a job has done, as a timeline or a graph, next to the details of the selected step.
import type { Iteration } from "@corvo/gen/corvo/v1/agent_pb.js";
import { type Job, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import type { StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import type { SubscribeEvent } from "@corvo/gen/corvo/v1/worker_pb.js";
import { useMemo, useState } from "react";
import { Segments } from "../../components/form.js";
import { Icon } from "../../components/icon.js";
import { useQueryParameter } from "../../router/location.js";
import { count, money } from "../../words/numbers.js";
import { countsText, isFailed, isGroup, nestSteps } from "../../words/steps.js";
import { timelineOf } from "../../words/timeline.js";
import { costOf, flatten, iterationRows, nodeRows, type Row, stepKey } from "./rows.js";
import { StepDetails } from "./step-details.js";
import { StepGraph } from "./step-graph.js";
import { StepTimeline } from "./step-timeline.js";
import { useChildSteps } from "./use-steps.js";

interface StepsPanelProps {
  job: Job;
  steps: readonly StepRecord[];
  iterations?: readonly Iteration[];
  /** The job's events, from which the timeline's first row shows when the job was on a worker. */
  events?: readonly SubscribeEvent[];
}

const views = [
  { value: "timeline", label: "Timeline" },
  { value: "graph", label: "Graph" },
];
const filterFromRows = 12;
/** A group with more steps than this starts collapsed. */
const expandedMax = 20;

export function StepsPanel(props: StepsPanelProps) {
  const { job, steps, iterations = [] } = props;
  const [view, setView] = useState("timeline");
  const [filter, setFilter] = useState("");
  const [linkedStep] = useQueryParameter("step");
  const hasFailed = job.state === JobState.DEAD || job.state === JobState.PARKED;
  const [selectedKey, setSelectedKey] = useState(() =>
    stepKey(job.id, linkedStep || (hasFailed && steps.findLast(isFailed)?.name) || ""),
  );
  const { tree, stepRows, segments, all, visible, isExpanded, expand } = useRows(props, selectedKey, filter);
  const selected = all.find(({ key }) => key === selectedKey);
  const isGraph = view === "graph" && steps.length > 0;
  const select = (row: Row): void => setSelectedKey(row === selected ? "" : row.key);
  const title = steps.length > 0 ? "Steps" : "Iterations";
  const summary = [
    iterations.length > 0 && (steps.length > 0 ? count(iterations.length, "iteration") : iterations.length),
    steps.length > 0 && countsText(steps.filter((step) => !isGroup(step))),
    costOf(stepRows) > 0 && money(costOf(stepRows)),
  ];
  return (
    <section className="steps-panel" aria-label={title}>
      <div className="toolbar">
        <h2>{title}</h2>
        <span className="muted">{summary.filter(Boolean).join(" · ")}</span>
        {!isGraph && (all.length > filterFromRows || filter !== "") && (
          <label className="field">
            <Icon name="search" small />
            <input
              type="search"
              aria-label="Filter steps"
              placeholder="Name or state"
              value={filter}
              onChange={(event) => setFilter(event.target.value)}
            />
          </label>
        )}
        {steps.length > 0 && <Segments label="View" value={view} choices={views} onChoose={setView} />}
      </div>
      <div className="steps-body">
        {isGraph ? (
          <StepGraph queue={job.queue} tree={tree} rows={stepRows} selected={selected} onSelect={select} />
        ) : (
          <StepTimeline
            key={filter}
            queue={job.queue}
            segments={segments}
            spans={all}
            rows={visible}
            selected={selected}
            isExpanded={isExpanded}
            onExpand={filter === "" ? expand : undefined}
            onSelect={select}
          />
        )}
        {selected && <StepDetails key={selected.key} job={job} row={selected} onClose={() => setSelectedKey("")} />}
      </div>
    </section>
  );
}

/** Builds the rows, and loads the steps of the child jobs that the user expands. */
function useRows({ job: { id }, steps, iterations, events }: StepsPanelProps, selectedKey: string, filter: string) {
  const tree = useMemo(() => nestSteps(steps), [steps]);
  const [firstKey] = useState(selectedKey);
  const [choices, setChoices] = useState<(Row & { isOn: boolean })[]>([]);
  const childSteps = useChildSteps(
    useMemo(() => choices.flatMap(({ step, isOn }) => (isOn && step?.childJobId) || []), [choices]),
  );
  const segments = useMemo(() => timelineOf(events ?? []), [events]);
  const rows = useMemo(() => {
    const startsExpanded = ({ key, step, children = [] }: Row): boolean =>
      step !== undefined && isGroup(step) && (children.length <= expandedMax || firstKey.startsWith(`${key}/`));
    const isExpanded = (row: Row): boolean => choices.find(({ key }) => key === row.key)?.isOn ?? startsExpanded(row);
    const stepRows = nodeRows(id, tree, childSteps);
    const top = [...iterationRows(id, iterations ?? [], segments), ...stepRows];
    const all = flatten(top, () => true);
    const matches = ({ name, status }: Row): boolean =>
      `${name} ${status.word}`.toLowerCase().includes(filter.toLowerCase());
    return { stepRows, all, isExpanded, visible: filter === "" ? flatten(top, isExpanded) : all.filter(matches) };
  }, [id, tree, childSteps, iterations, segments, choices, firstKey, filter]);
  const expand = (row: Row, isOn: boolean): void =>
    setChoices([...choices.filter(({ key }) => key !== row.key), { ...row, isOn }]);
  return { ...rows, tree, segments, expand };
}
