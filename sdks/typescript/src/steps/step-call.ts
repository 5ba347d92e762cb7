// What all calls have in common: a branch makes one at a time, it has a full name, and it reads its outcome from a record.
import { createHash } from "node:crypto";
import { type StepKind, type StepRecord, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { jsonText, parseExactly } from "../core/json.js";
import { describe } from "../jobs/failure.js";
import { Mistake, StepFailed } from "./step-errors.js";
import type { Execution } from "./step-execution.js";
import type { Start } from "./step-journal.js";
import { stepName } from "./step-patches.js";
import type { Branch } from "./step-turns.js";

export class Call {
  /** False while the call checks its arguments. An error in that phase is a mistake. */
  hasBegun = false;
  /** The full name, which includes the groups. */
  readonly plainName: string;
  /** The name of its record, which differs only if the marker of a patch has the plain one. */
  readonly name: string;

  constructor(
    readonly execution: Execution,
    readonly branch: Branch,
    readonly shortName: string,
  ) {
    this.plainName = branch.prefix + escaped(String(shortName));
    this.name = stepName(execution.journal, this.plainName);
  }

  startOf(kind: StepKind, fields: Partial<Start> = {}): Start {
    return { name: this.name, branch: this.branch.prefix, kind, ...fields } as Start;
  }

  /** Records a call unless an earlier execution has, and returns the record if so. */
  claim(start: Start): StepRecord | undefined {
    if (Buffer.byteLength(start.name) > 255) throw new RangeError("Its full name is longer than 255 bytes.");
    return this.execution.claim(start);
  }

  /** Blocks the branch until these steps have outcomes, and returns their records. */
  async outcomes(names: readonly string[]): Promise<StepRecord[]> {
    this.hasBegun = true;
    await this.execution.block(this.branch, names);
    return names.map((name) => this.execution.journal.records.byName.get(name)!);
  }

  /** Records a call that the server finishes, and waits for its outcome. */
  async finished(start: Start): Promise<StepRecord> {
    this.claim(start);
    return (await this.outcomes([start.name]))[0];
  }
}

/** Makes a call in a branch. If it overlaps with another or is not awaited, the promise never settles. */
export async function makeCall<T>(call: Call, body: (call: Call) => Promise<T>): Promise<T> {
  const { execution, branch, name, shortName } = call;
  if (branch.openCall !== undefined || branch.hasEnded) {
    execution.park(overlap(call), branch);
    return new Promise(() => {});
  }
  try {
    branch.openCall = name;
    if (execution.halt) await call.outcomes([]);
    // A lone surrogate would come back from the server as a different name.
    if (typeof shortName !== "string" || shortName === "" || /\p{Surrogate}/u.test(name))
      throw new TypeError("Its name must be valid text that is not empty.");
    const result = await body(call);
    if (!branch.isFrozen) return result;
  } catch (thrown) {
    if (thrown instanceof Mistake || !call.hasBegun) {
      const message = `The call "${name}" is invalid. ${describe(thrown).error}`;
      execution.park(thrown instanceof Mistake ? thrown : new Mistake("INVALID_STEP", message));
      // This throws `Interrupted` in the branch's turn, so that `finally` can release a lock or a connection.
      await call.outcomes([]);
    }
    if (!branch.isFrozen) throw thrown;
  } finally {
    if (!branch.isFrozen) branch.openCall = undefined;
  }
  return new Promise(() => {});
}

function overlap({ branch, name }: Call): Mistake {
  const when = branch.hasEnded ? "after its branch had ended" : `while "${branch.openCall}" was still open`;
  return new Mistake(
    "OVERLAPPING_CALLS",
    `"${name}" was called ${when}. Await each call before the next, and make none inside a step's function. To run calls concurrently, use job.all() or job.map() with the job that each branch is given. To race them, use job.first().`,
  );
}

export const escaped = (name: string): string => name.replaceAll("%", "%25").replaceAll("/", "%2F");

/** Returns a hash of a call's input, with which a replay notices that the input has changed. */
export function fingerprintOf(input: unknown): string {
  const text = sortedJson(JSON.parse(jsonText(input, "input")));
  return createHash("sha256").update(text).digest("hex").slice(0, 16);
}

export function sortedJson(value: unknown): string {
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(sortedJson).join(",")}]`;
  const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${fields.map(([key, part]) => `${JSON.stringify(key)}:${sortedJson(part)}`).join(",")}}`;
}

export const parsedResult = (json: string): unknown => (json === "" ? undefined : parseExactly(json, "result"));

/** Returns the result of a finished step, or throws its failure. */
export function resultOf(record: StepRecord): unknown {
  if (record.state === StepState.FAILED) throw new StepFailed(record);
  return parsedResult(record.resultJson);
}
