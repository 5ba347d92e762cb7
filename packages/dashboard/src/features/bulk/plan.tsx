// Lets the user confirm a bulk action and choose its pace.
import type { MessageInitShape } from "@bufbuild/protobuf";
import { type BulkRequestSchema, BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { type ReactNode, useId, useState } from "react";
import { call } from "../../api/call.js";
import { useSession } from "../../api/session.js";
import { useActOnce } from "../../components/act.js";
import { Dialog } from "../../components/dialog.js";
import { TextField } from "../../components/form.js";
import { count, duration } from "../../words/numbers.js";
import { actionText, actionTitle, actionWords, type BulkAction } from "./actions.js";
import { bulkCommand } from "./command.js";
import { outcomeText, useFollowTask } from "./result.js";

/** Only plain objects, because the type of a constructed message does not allow adding fields. */
type Request = Exclude<MessageInitShape<typeof BulkRequestSchema>, { $typeName: string }>;

/** What every dialog of a bulk action has, however it selects its jobs. */
export interface PlanChoices {
  action: BulkAction;
  /** Leaves the work of workflows in place, which changes the jobs that the action applies to. */
  force: boolean;
  onForce(force: boolean): void;
  onClose(): void;
  onDone?(): void;
}

interface ConfirmProps extends PlanChoices {
  /** The number of jobs, or undefined while they are being counted. */
  jobs?: number | bigint;
  /** Names the jobs. With a token, the server does it in the background. */
  request: Request;
  /** The request to use for a copied command. It cannot use the preview token, because that expires. */
  again: Request;
  /** The query, if it names the jobs. */
  where?: string;
  /** The number of minutes to spread the jobs over. Empty means as fast as possible. */
  minutes?: string;
  /** The dialog's earlier steps: the count and the test job. */
  steps?: ReactNode;
  children?: ReactNode;
  /** The states to which a copied command limits itself. */
  states?: readonly string[];
}

const minutesMax = 1440;
/** With at most this many selected jobs, Enter starts an action if it can be undone. */
export const fewJobs = 100;

/** The confirmation step of a bulk action. It collects the remaining options and sends the request. */
export function Plan({ action, jobs, request, again, where, minutes = "", steps, children, ...props }: ConfirmProps) {
  const act = useActOnce();
  const follow = useFollowTask();
  const mayFollow = useSession().may(BulkService.method.getBulkTask);
  const [typedQueue, setQueue] = useState("");
  const [note, setNote] = useState("");
  const { force, onForce } = props;
  const words = actionWords[action];
  const queue = typedQueue.trim();
  const isTime = /^\d{0,4}$/.test(minutes) && Number(minutes) <= minutesMax;
  const blocked =
    jobs === undefined
      ? "The jobs are being counted"
      : Number(jobs) === 0
        ? "None of the jobs is in a state that allows this action"
        : action === "move" && queue === ""
          ? "Enter a queue name first"
          : isTime
            ? undefined
            : "Enter a whole number of minutes, up to 1,440";
  const more: Request = {
    action,
    note,
    force,
    moveToQueue: action === "move" ? queue : "",
    spreadMs: isTime ? BigInt(Number(minutes) * 60_000) : 0n,
  };
  const choices = {
    ids: again.jobIds ?? [],
    where,
    queue,
    minutes: Number(minutes),
    note,
    force,
    states: props.states,
  };
  const command = bulkCommand(action, choices);
  const run = async (): Promise<boolean> => {
    // A user who may not read tasks waits for the result instead.
    const async = where !== undefined && mayFollow;
    let taskId = "";
    const done = await act(call(BulkService.method.bulk, { ...request, ...more, async }), {
      done: (response) => {
        taskId = response.bulkOperationId;
        return taskId === "" ? outcomeText(action, response) : `${actionText(action, jobs!)}: started`;
      },
      isPartial: ({ skipped }) => Object.keys(skipped).length > 0,
      link: () => (taskId === "" ? undefined : { to: "operations", text: "View progress" }),
    });
    if (taskId !== "" && mayFollow) follow(action, taskId);
    if (done) props.onDone?.();
    return done;
  };
  const text = jobs === undefined ? `${words.verb} jobs` : actionText(action, jobs);
  const rest = (
    <>
      {words.destroys && (
        <p>
          {action === "reject"
            ? "Rejected jobs become dead. If you retry them, they are held again."
            : "This cannot be undone."}
        </p>
      )}
      {action === "move" && (
        <TextField label="Destination queue" value={typedQueue} onText={setQueue} spellCheck={false} />
      )}
      {(action === "cancel" || action === "delete") && (
        <div className="pace">
          <label>
            <input type="checkbox" className="check" checked={force} onChange={() => onForce(!force)} />
            {action === "cancel"
              ? "Stop workflows at once, without undoing their steps"
              : "Also delete unfinished workflows, whose undos then never run"}
          </label>
        </div>
      )}
      {children}
      <TextField label="Note for the audit log" value={note} onText={setNote} maxLength={1000} />
    </>
  );
  return (
    <Dialog
      title={jobs === undefined ? text : actionTitle(action, jobs)}
      action={text}
      danger={words.destroys}
      guarded={words.destroys || where !== undefined || Number(jobs) > fewJobs}
      blocked={blocked}
      call={call(BulkService.method.bulk, { ...again, ...more }, command)}
      onAct={run}
      onClose={props.onClose}
    >
      {where === undefined ? (
        <>
          {steps}
          {rest}
        </>
      ) : (
        <ol className="steps">
          {steps ?? (
            <li className="next">
              <h3>Counting the jobs</h3>
            </li>
          )}
          {steps && Number(jobs) !== 0 && (
            <li className="next">
              <h3>{jobs === undefined ? "Confirm" : `Apply to ${count(jobs, "job")}`}</h3>
              <div className="rest">{rest}</div>
            </li>
          )}
        </ol>
      )}
    </Dialog>
  );
}

const usualMinutes = "10";

/** Lets the user choose between retrying at full speed and spreading the retries over time. */
export function Pace({
  jobs,
  minutes,
  onMinutes,
}: {
  jobs: number;
  minutes: string;
  onMinutes(minutes: string): void;
}) {
  const name = useId();
  const spread = minutes !== "";
  const every = spread && Number(minutes) > 0 && jobs > 0 ? (Number(minutes) * 60_000) / jobs : undefined;
  return (
    <fieldset className="pace">
      <legend className="hidden">Speed</legend>
      <label>
        <input type="radio" className="check radio" name={name} checked={!spread} onChange={() => onMinutes("")} />
        As fast as the queue's limits allow
      </label>
      <label>
        <input
          type="radio"
          className="check radio"
          name={name}
          checked={spread}
          onChange={() => onMinutes(usualMinutes)}
        />
        Spread over
        <span className="field">
          <input
            aria-label="Minutes"
            inputMode="numeric"
            value={minutes}
            placeholder={usualMinutes}
            onChange={(event) => onMinutes(event.target.value.trim())}
          />
        </span>
        minutes {every !== undefined && <span className="muted">one job every {duration(every)}</span>}
      </label>
    </fieldset>
  );
}
