// Says what to do about an error group, and offers the actions for its jobs.
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { type ErrorGroup, StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { useSession } from "../../api/session.js";
import { corvo } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import type { IconName } from "../../components/icon.js";
import { Menu, type MenuItem } from "../../components/menu.js";
import { Failed } from "../../components/panel-state.js";
import { hiddenNote } from "../../words/hidden.js";
import { count } from "../../words/numbers.js";
import { failedText } from "../../words/workflows.js";
import { actionText, type BulkAction } from "../bulk/actions.js";
import { PlanDialog } from "../bulk/plan-dialog.js";
import { type FailedJobs, useFailedJobs } from "./use-failed-jobs.js";

const { bulk } = BulkService.method;
const { setErrorGroup } = StatsService.method;

export function NextSteps({ group }: { group: ErrorGroup }) {
  const [action, setAction] = useState<BulkAction>();
  const { jobs, error } = useFailedJobs(group);
  const canResolve = jobs?.retryable === 0n && group.state !== "resolved";
  const noneDead = jobs?.dead === 0n ? "There are no dead jobs with this error" : undefined;
  const cannotMove = useSession().lacksForBulk("move") && hiddenNote;
  const query = `error_group:${group.id} state:${action === "retry" ? "dead,parked" : "dead"}`;
  return (
    <>
      {error ? <Failed error={error} /> : <p>{jobs && advice(jobs, canResolve)}</p>}
      <p className="acts">
        {canResolve ? (
          <Resolve id={group.id} />
        ) : (
          <ActionButton
            method={bulk}
            kind={jobs?.isRejection ? "normal" : "main"}
            blocked={jobs?.retryable === 0n ? "There are no jobs to retry" : undefined}
            onClick={() => setAction("retry")}
          >
            {retryText(jobs)}
          </ActionButton>
        )}
        <ActionButton method={bulk} blocked={cannotMove ?? noneDead} onClick={() => setAction("move")}>
          Move
        </ActionButton>
        <ActionButton method={bulk} blocked={noneDead} onClick={() => setAction("delete")}>
          Delete
        </ActionButton>
        <StateMenu group={group} />
      </p>
      {action && <PlanDialog action={action} scope={{ query }} onClose={() => setAction(undefined)} />}
    </>
  );
}

function retryText(jobs: FailedJobs | undefined): string {
  if (jobs === undefined || jobs.atLeast) return "Retry jobs";
  return jobs.isExact ? actionText("retry", jobs.retryable) : `Retry up to ${count(jobs.retryable, "job")}`;
}

function advice({ dead, parked, atLeast, retryable, isRejection }: FailedJobs, canResolve: boolean): string {
  const failed = failedText(dead, parked);
  const spent = dead + parked - retryable;
  const sentences = [
    failed === "" ? "There are no dead or parked jobs with this error." : `${atLeast ? "At least " : ""}${failed}.`,
  ];
  if (spent > 0n)
    sentences.push(
      `${count(spent, "job")} cannot be retried here, for example after a rollback or a retry as new. A job's page says why.`,
    );
  if (isRejection && failed !== "")
    sentences.push(`A reviewer said no, so there is nothing to fix.${retryable > 0n ? " A retry asks again." : ""}`);
  else if (retryable > 0n) sentences.push("Fix the cause, then retry. You can test the fix with one job first.");
  else if (canResolve) sentences.push("If you have fixed the cause, mark the error as resolved.");
  return sentences.join(" ");
}

/** The CLI subcommand that sets each state. */
const verbs = { resolved: "resolve", muted: "mute", open: "open" } as const;

const setState = (id: string, state: keyof typeof verbs) =>
  call(setErrorGroup, { id, state }, corvo("error", verbs[state], id));

function Resolve({ id }: { id: string }) {
  const act = useAct();
  const resolve = setState(id, "resolved");
  return (
    <ActionButton call={resolve} kind="main" onClick={() => void act(resolve, { done: "Error marked as resolved" })}>
      Mark as resolved
    </ActionButton>
  );
}

/** Resolves, mutes or reopens an error group. A resolved group reopens when its error occurs again. */
function StateMenu({ group: { id, state } }: { group: ErrorGroup }) {
  const act = useAct();
  const item = (label: string, icon: IconName, next: keyof typeof verbs, done: string): MenuItem => {
    const set = setState(id, next);
    return { label, icon, call: set, act: () => void act(set, { done }) };
  };
  const items = [
    item("Mark as resolved", "completed", "resolved", "Error marked as resolved"),
    item("Mute", "pause", "muted", "Error muted"),
    item("Reopen", "up", "open", "Error reopened"),
  ];
  const words: Readonly<Record<string, string>> = { open: "Reopen", muted: "Mute", resolved: "Mark as resolved" };
  return (
    <Menu icon="more" label="Actions for this error" items={items.filter(({ label }) => label !== words[state])} />
  );
}
