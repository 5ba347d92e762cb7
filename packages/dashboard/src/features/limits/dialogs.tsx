// The dialogs that add, edit and delete a limit, and those that pause a key or give it its own capacity.
import type { Limit, LimitKey } from "@corvo/gen/corvo/v1/limit_pb.js";
import { useState } from "react";
import { useAct } from "../../components/act.js";
import { useAdd } from "../../components/add.js";
import { Dialog } from "../../components/dialog.js";
import { useEdit } from "../../components/edit.js";
import { Select, TextField } from "../../components/form.js";
import { capacityText, keyName } from "../../words/flow.js";
import * as calls from "./calls.js";

const capacityLabels = {
  concurrency: "Concurrency limit",
  rate: "Rate limit",
  seconds: "Period of the rate limit (seconds)",
  burst: "Burst",
};
type CapacityField = keyof typeof capacityLabels;

/** The four fields of a capacity. `empty` says what each field means while it is empty. */
function useCapacityFields(first: calls.CapacityValues, empty: Record<CapacityField, string>) {
  const [typed, setTyped] = useState({
    concurrency: String(first.concurrency ?? ""),
    rate: String(first.rate ?? ""),
    seconds: first.periodMs ? String(Number(first.periodMs) / 1000) : "",
    burst: String(first.burst || ""),
  });
  const names = Object.keys(capacityLabels) as CapacityField[];
  const faultOf = (name: CapacityField): string | undefined => {
    const text = typed[name].trim();
    if (text === "") return undefined;
    if (name !== "seconds") return /^\d{1,10}$/.test(text) && Number(text) <= 1e9 ? undefined : "Enter a whole number";
    return Number(text) >= 0.001 && Number(text) <= 86_400 ? undefined : "Enter a number from 0.001 to 86400";
  };
  const [concurrency, rate, seconds, burst] = names.map((name) =>
    typed[name].trim() === "" || faultOf(name) ? undefined : Number(typed[name]),
  );
  const periodMs = seconds === undefined ? undefined : BigInt(Math.round(seconds * 1000));
  const fields = (
    <div className="pairs">
      {names.map((name) => (
        <TextField
          key={name}
          label={capacityLabels[name]}
          inputMode={name === "seconds" ? "decimal" : "numeric"}
          placeholder={empty[name]}
          value={typed[name]}
          fault={faultOf(name)}
          onText={(text) => setTyped({ ...typed, [name]: text })}
        />
      ))}
    </div>
  );
  return { fields, values: { concurrency, rate, periodMs, burst }, fault: names.map(faultOf).find(Boolean) };
}

const hourMs = 3_600_000;

/** The switch for the circuit breaker, with its two options while it is on. */
function useBreakerFields(edited: Limit | undefined, isOffered: boolean) {
  const [isOn, setOn] = useState(isOffered || edited?.breaker === true);
  const [failures, setFailures] = useState(String(edited?.breakerFailures || 5));
  const [hours, setHours] = useState(String(Number(edited?.breakerGiveUpMs ?? 0) / hourMs || 24));
  const giveUpMs = Math.round(Number(hours) * hourMs);
  const failuresFault = /^[1-9]\d{0,5}$/.test(failures.trim()) ? undefined : "Enter a whole number from 1";
  const hoursFault = giveUpMs >= 1 && Number(hours) <= 8784 ? undefined : "Enter a number above 0, up to 8784";
  const fault = isOn ? (failuresFault ?? hoursFault) : undefined;
  const fields = (
    <>
      <label className="row">
        <input type="checkbox" className="check" checked={isOn} onChange={() => setOn(!isOn)} />
        Circuit breaker: when a key's jobs keep failing, let them wait without using up their attempts
      </label>
      {isOn && (
        <div className="pairs">
          <TextField label="Failures in a row" value={failures} fault={failuresFault} onText={setFailures} />
          <TextField label="Give up after (hours)" value={hours} fault={hoursFault} onText={setHours} />
        </div>
      )}
    </>
  );
  const values: calls.BreakerValues =
    isOn && !fault
      ? { breaker: true, breakerFailures: Number(failures), breakerGiveUpMs: BigInt(giveUpMs) }
      : { breaker: edited?.breaker ? false : undefined };
  return { fields, values, fault };
}

interface LimitDialogProps {
  edited?: Limit;
  /** Proposes a circuit breaker for this queue. */
  breakerFor?: string;
  onClose(): void;
}

/** Edits the limit `edited`, or adds a new limit. */
export function LimitDialog({ edited, breakerFor, onClose }: LimitDialogProps) {
  const proposedName = (breakerFor ?? "").replace(/^[^a-z\d]+/i, "").replace(/[^\w.-]+/g, "-");
  const [typedName, setName] = useState(edited?.name ?? proposedName.slice(0, 64));
  const firstList = edited?.queues ?? (breakerFor === undefined ? [] : [breakerFor]);
  const firstQueues = firstList.join(", ");
  const breaker = useBreakerFields(edited, breakerFor !== undefined);
  const [typedPatterns, setPatterns] = useState(edited?.patterns.join(", ") ?? "");
  const patterns = typedPatterns.split(",").flatMap((pattern) => pattern.trim() || []);
  const [typedQueues, setQueues] = useState(firstQueues);
  const { fields, values, fault } = useCapacityFields(
    {
      concurrency: edited?.concurrency || undefined,
      ...(edited?.rate ? { rate: edited.rate, periodMs: edited.periodMs } : {}),
      burst: edited?.burstIsSet ? edited.burst : undefined,
    },
    { concurrency: "no limit", rate: "no limit", seconds: "1", burst: "100 ms of the rate" },
  );
  const name = typedName.trim();
  // A queue's name can contain commas and spaces, so an unchanged list is not parsed again.
  const queues = typedQueues === firstQueues ? firstList : typedQueues.split(/\s*,\s*|^\s+|\s+$/).filter(Boolean);
  const edit = useEdit();
  const { add, isTaken } = useAdd(name);
  const nameError = isTaken ? "A limit with this name already exists" : undefined;
  // Removing the rate of an existing limit also removes the values that belong to the rate.
  const removesRate = edited !== undefined && edited.rate > 0 && !values.rate;
  const capacity = removesRate ? { concurrency: values.concurrency } : values;
  const put = calls.putLimit(name, queues, { ...capacity, ...breaker.values }, patterns);
  return (
    <Dialog
      title={edited ? `Edit ${name}` : "Add limit"}
      action={edited ? "Save limit" : "Add limit"}
      blocked={
        name && queues.length + patterns.length > 0
          ? (nameError ?? fault ?? breaker.fault)
          : "Enter a name and at least one queue first"
      }
      call={put}
      onAct={() => (edited ? edit(edited, put, { done: `Saved ${name}` }) : add(put, { done: `Added ${name}` }))}
      onClose={onClose}
    >
      <div className="pairs">
        <TextField
          label="Name"
          maxLength={64}
          readOnly={edited !== undefined}
          fault={nameError}
          value={typedName}
          onText={setName}
        />
        <TextField label="Queues (separated by commas)" spellCheck={false} value={typedQueues} onText={setQueues} />
      </div>
      <TextField
        label="Patterns, such as thumbnails.* (optional)"
        spellCheck={false}
        value={typedPatterns}
        onText={setPatterns}
      />
      {fields}
      {breaker.fields}
      <p className="t-12 muted">
        The limit applies to every job in queues that match a pattern. In a listed queue, it applies to the jobs that
        name it, and to those that name none of the queue's limits. Each key, such as a customer, gets this whole
        capacity. A job counts as one unit unless it sets a cost. The burst is how many units an idle key can save up.
      </p>
    </Dialog>
  );
}

export function DeleteLimitDialog({ name, onDone, onClose }: { name: string; onDone?(): void; onClose(): void }) {
  const act = useAct();
  const remove = async (): Promise<boolean> => {
    const isDone = await act(calls.deleteLimit(name), { done: `Deleted ${name}` });
    if (isDone) onDone?.();
    return isDone;
  };
  return (
    <Dialog
      title={`Delete ${name}`}
      action="Delete limit"
      danger
      call={calls.deleteLimit(name)}
      onAct={remove}
      onClose={onClose}
    >
      <p>
        New jobs that name this limit will be rejected, and the settings of its keys are deleted. You cannot delete a
        limit while unfinished jobs name it.
      </p>
    </Dialog>
  );
}

interface KeyDialogProps {
  limit: Limit;
  edited: LimitKey;
  onClose(): void;
}

export function KeyCapacityDialog({ limit, edited, onClose }: KeyDialogProps) {
  const inherited = "as in the limit";
  const { fields, values, fault } = useCapacityFields(edited.own ?? {}, {
    ...{ concurrency: inherited, rate: inherited },
    ...{ seconds: inherited, burst: "default" },
  });
  const edit = useEdit();
  const set = calls.setKey(limit.name, edited.key, values);
  return (
    <Dialog
      title={`Capacity of ${keyName(edited.key)}`}
      action="Save capacity"
      blocked={fault}
      call={set}
      onAct={() => edit(edited, set, { done: `Saved the capacity of ${keyName(edited.key)}` })}
      onClose={onClose}
    >
      {fields}
      <p className="t-12 muted">
        The capacity of the other keys of {limit.name} is {capacityText(limit)}. Leave a field empty to use the limit's
        value, or enter 0 to exempt this key from the concurrency or rate limit.
      </p>
    </Dialog>
  );
}

const pauses = [
  { value: "0", label: "Until I resume it" },
  { value: "10", label: "10 minutes" },
  { value: "60", label: "1 hour" },
  { value: "1440", label: "24 hours" },
];

export function PauseKeyDialog({ limit: { name }, edited: { key }, onClose }: KeyDialogProps) {
  const act = useAct();
  const [minutes, setMinutes] = useState("0");
  const pause = calls.pauseKey(name, key, Number(minutes));
  return (
    <Dialog
      title={`Pause ${keyName(key)}`}
      action="Pause key"
      call={pause}
      onAct={() => act(pause, { done: `Paused ${keyName(key)}` })}
      onClose={onClose}
    >
      <p>No jobs that use this key of {name} will start. Running jobs and other keys are not affected.</p>
      <Select label="Duration" value={minutes} choices={pauses} onChoose={setMinutes} />
    </Dialog>
  );
}
