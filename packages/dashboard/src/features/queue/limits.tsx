// Shows and edits a queue's limits.
import type { Queue } from "@corvo/gen/corvo/v1/queue_pb.js";
import { type FormEvent, type ReactNode, useRef, useState } from "react";
import type { Call } from "../../api/call.js";
import { ActionButton, Button } from "../../components/button.js";
import { useEdit } from "../../components/edit.js";
import { limitEffect } from "../../components/queue-texts.js";
import { toast } from "../../components/toast.js";
import { exact } from "../../words/numbers.js";
import * as calls from "./calls.js";
import { readQueue } from "./read-queue.js";

/** A queue's concurrency limit, rate limit, maximum sizes and priority ageing, each editable in place. */
export function Limits({ queue, onlyInUse = false }: { queue: Queue; onlyInUse?: boolean }) {
  if (onlyInUse && !hasLimits(queue)) return null;
  return (
    <dl>
      {limitsOf(queue).map(
        ({ title, value }, index) => (value > 0 || !onlyInUse) && <Limit key={title} queue={queue} index={index} />,
      )}
    </dl>
  );
}

export const hasLimits = (queue: Queue): boolean => limitsOf(queue).some(({ value }) => value > 0);

function limitsOf(queue: Queue): LimitProps[] {
  const { name, maxConcurrency, rateLimit, rateWindowMs, maxDepth, maxGroupDepth, ageingMs } = queue;
  const seconds = rateWindowMs / 1000;
  return [
    {
      title: "Concurrency limit",
      value: maxConcurrency,
      callFor: (max) => calls.setConcurrency(name, max),
      done: (max) => `Concurrency limit of ${name} ${max === 0 ? "removed" : `set to ${max}`}`,
      effect: (max) => limitEffect(queue, max),
    },
    {
      title: `Rate limit (per ${seconds === 0 || seconds === 1 ? "second" : `${seconds} s`})`,
      value: rateLimit,
      callFor: (rate) => calls.setThrottle(name, rate, rateWindowMs || 1000),
      done: (rate) => `Rate limit of ${name} ${rate === 0 ? "removed" : `set to ${rate}`}`,
    },
    {
      title: "Maximum queue size",
      value: maxDepth,
      callFor: (max) => calls.setDepth(name, max),
      done: (max) => `Maximum size of ${name} ${max === 0 ? "removed" : `set to ${max}`}`,
    },
    {
      title: "Maximum size of each group",
      value: maxGroupDepth,
      callFor: (max) => calls.setGroupDepth(name, max),
      done: (max) => `Maximum group size of ${name} ${max === 0 ? "removed" : `set to ${max}`}`,
    },
    {
      title: "Priority ageing (seconds per level)",
      value: Number(ageingMs) / 1000,
      none: "off",
      callFor: (perLevel) => calls.setAgeing(name, perLevel),
      done: (perLevel) => `Priority ageing of ${name} ${perLevel === 0 ? "turned off" : `set to ${perLevel} s`}`,
    },
  ];
}

interface LimitProps {
  title: string;
  /** The current limit, or 0 if there is none. */
  value: number;
  /** The text that is shown for the value 0. */
  none?: string;
  /** Returns the call that sets the limit to a new value. */
  callFor(value: number): Call;
  done(value: number): string;
  /** Describes in one sentence what a new value would change. */
  effect?(value: number): string | undefined;
}

/** Shows the limit at this index of `limitsOf`. */
function Limit({ queue, index }: { queue: Queue; index: number }): ReactNode {
  const edit = useEdit();
  const seen = useRef<Promise<Queue | undefined>>(undefined);
  const [typed, setTyped] = useState<string>();
  const { title, value, none = "no limit", callFor, done, effect } = limitsOf(queue)[index];
  // The field opens at once, so that no keystroke is lost. The version arrives later, and must be that of its value.
  const readSeen = async (): Promise<Queue | undefined> => {
    const current = await readQueue(queue.name);
    const limit = current && limitsOf(current)[index];
    if (limit?.value === value && limit.title === title) return current;
    if (limit) toast({ text: "This limit has just been changed. Review it, and edit it again.", failed: true });
    setTyped(undefined);
    return undefined;
  };
  const begin = (): void => {
    setTyped(String(value));
    seen.current = readSeen();
  };
  const isNumber = typed !== undefined && /^\d{1,9}$/.test(typed.trim());
  const submit = async (event: FormEvent): Promise<void> => {
    event.preventDefault();
    const before = isNumber ? await seen.current : undefined;
    if (before && (await edit(before, callFor(Number(typed)), { done: done(Number(typed)) }))) setTyped(undefined);
  };
  if (typed === undefined)
    return (
      <>
        <dt>{title}</dt>
        <dd>
          {value === 0 ? <span className="faint">{none}</span> : Number.isInteger(value) ? exact(value) : value}
          <ActionButton
            method={callFor(value).method}
            kind="quiet"
            icon="edit"
            label={`Edit: ${title}`}
            onClick={begin}
          />
        </dd>
      </>
    );
  return (
    <>
      <dt>{title}</dt>
      <dd>
        <form className="limit-form" onSubmit={submit}>
          <label className={`field ${isNumber ? "" : "bad"}`}>
            <input
              // biome-ignore lint/a11y/noAutofocus: the user has just pressed the button in its place
              autoFocus
              aria-label={title}
              inputMode="numeric"
              value={typed}
              aria-invalid={!isNumber}
              onChange={(event) => setTyped(event.target.value)}
              onKeyDown={(event) => event.key === "Escape" && setTyped(undefined)}
            />
          </label>
          <ActionButton
            call={callFor(Number(typed))}
            kind="main"
            type="submit"
            blocked={isNumber ? undefined : "Enter a whole number, or 0 for no limit"}
          >
            Save
          </ActionButton>
          <Button kind="quiet" icon="close" label="Cancel" onClick={() => setTyped(undefined)} />
        </form>
      </dd>
      {isNumber && effect?.(Number(typed)) && <dd className="effect muted">{effect(Number(typed))}</dd>}
    </>
  );
}
