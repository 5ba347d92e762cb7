// The flags that give a new job its limits, group and sequence, and their conversion to the request's field `flow`.

import { durationFlagMs, type FlagSpec, type Flags, flagValue, flagValues } from "../core/command.js";
import { usageFailure } from "../core/failure.js";
import { integerFlag, parseChoice, requireFlag } from "./values.js";

const modes = ["append", "replace", "collect", "cancel"];
const costMax = 1_000_000_000;

export const flowFlags: readonly FlagSpec[] = [
  {
    flags: "--group <name>",
    description: "group that the job belongs to, such as a customer; a queue's groups share its workers fairly",
  },
  {
    flags: "--use <limit[:key][=cost]>",
    description:
      "limit that the job counts against, for example tenant:acme, tokens=1200 or tokens:acme=1200; see corvo limit set (can be repeated)",
    repeated: true,
  },
  {
    flags: "--sequence <key>",
    description: "run the job only after the queue's earlier jobs with the same sequence key have finished",
  },
  {
    flags: "--sequence-mode <mode>",
    description:
      "how the new job affects the latest job in its sequence (default: append). With 'append', the new job runs after the latest job. With 'replace', the new payload overwrites the latest job's payload. With 'collect', the new items are added to the latest job's payload. With 'cancel', the latest job is cancelled. A mode takes effect only if the latest job was enqueued with the same mode. Otherwise, the new job is appended",
  },
  {
    flags: "--sequence-max-delay <duration>",
    description:
      "with the mode replace, the longest time for which newer requests can postpone a job (default: no limit)",
  },
  {
    flags: "--sequence-size <n>",
    description: "with the mode collect, the most items that one job collects, from 2 to 1000 (required for that mode)",
  },
  {
    flags: "--hold-on-failure",
    description: "with --sequence, hold the job if it runs out of attempts, so that later jobs wait for your decision",
  },
];

/** Builds the field `flow` from `flowFlags`. Returns undefined if none of them was passed. */
export function readFlow(flags: Flags): object | undefined {
  const group = flagValue(flags, "group");
  const uses = flagValues(flags, "use");
  const sequence = readSequence(flags);
  if (group === undefined && uses.length === 0 && sequence === undefined) return undefined;
  return {
    group,
    limits: uses.length > 0 ? uses.map(parseUse) : undefined,
    sequence,
  };
}

/** Parses `LIMIT[:KEY][=COST]`. The last `=` always starts the cost, so that a mistyped cost never becomes a key. */
function parseUse(given: string) {
  const [, name, key, cost] = /^([^:=]*)(?::(.*?))?(?:=([^=]*))?$/s.exec(given) ?? [];
  if (!name || key === "" || (cost !== undefined && !/^\d+$/.test(cost)))
    throw usageFailure(
      `--use "${given}" must be LIMIT, LIMIT:KEY, LIMIT=COST or LIMIT:KEY=COST`,
      key && given.includes("=")
        ? `the cost must be an integer; if the key itself contains "=", add the cost too: --use '${given}=1'`
        : "for example --use tenant:acme or --use tokens=1200",
    );
  return { name, key, cost: cost === undefined ? undefined : integerFlag(`the cost of ${name}`, cost, 1, costMax) };
}

function readSequence(flags: Flags) {
  const [key, mode, maxDelay, size] = ["", "Mode", "MaxDelay", "Size"].map((part) =>
    flagValue(flags, `sequence${part}`),
  );
  requireFlag(flags, "sequence", "sequence-mode", "sequence-max-delay", "sequence-size", "hold-on-failure");
  if (key === undefined) return undefined;
  const chosen = mode === undefined ? undefined : parseChoice("--sequence-mode", mode, modes);
  if (maxDelay !== undefined && chosen !== "replace")
    throw usageFailure("--sequence-max-delay needs --sequence-mode replace");
  if ((size !== undefined) !== (chosen === "collect"))
    throw usageFailure(
      "--sequence-mode collect and --sequence-size must be used together",
      "for example --sequence-mode collect --sequence-size 100",
    );
  return {
    key,
    mode: chosen,
    max_delay_ms: maxDelay === undefined ? undefined : Math.ceil(durationFlagMs("--sequence-max-delay", maxDelay)),
    size: size === undefined ? undefined : integerFlag("--sequence-size", size, 2, 1000),
    hold_on_failure: flags.holdOnFailure,
  };
}
