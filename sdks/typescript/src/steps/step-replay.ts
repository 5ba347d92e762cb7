// Compares the calls of a handler with the records of the job's earlier executions. It knows which records the handler
// has reached, and therefore whether the handler is still repeating code that has already run.
import { StepKind, type StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { misuse, stepChanged } from "./step-errors.js";

export class Replay {
  readonly unreached: Map<string, StepRecord>;
  /** The name of the record that ends the replay, until the handler has reached it. */
  private last: string | undefined;
  private readonly names = new Set<string>();
  /** The unreached records whose names end with an index, by the rest of the name. It is built on first use. */
  private lists: Map<string, StepRecord[]> | undefined;

  constructor(records: ReadonlyMap<string, StepRecord>) {
    this.unreached = new Map(records);
    let last: StepRecord | undefined;
    for (const record of records.values())
      if (!record.inserted && (!last || record.createdVersion > last.createdVersion)) last = record;
    this.last = last?.name;
  }

  get isOver(): boolean {
    return this.last === undefined;
  }

  /** Marks a name as used, and returns its record from an earlier execution if there is one. */
  claim(name: string, kind: StepKind): StepRecord | undefined {
    // A lone surrogate would come back from the server as a different name.
    if (typeof name !== "string" || name === "" || Buffer.byteLength(name) > 255 || /\p{Surrogate}/u.test(name))
      throw new TypeError("A step's name must be valid text of 1 to 255 bytes.");
    if (this.names.has(name))
      throw misuse(
        "DUPLICATE_STEP",
        "The job has already used this name. In a loop, add an index or an ID to the name.",
      );
    this.names.add(name);
    const record = this.unreached.get(name);
    this.unreached.delete(name);
    if (name === this.last) this.last = undefined;
    if (!record || record.kind === kind) return record;
    const [before, now] = [record.kind, kind].map((one) => StepKind[one].toLowerCase());
    throw stepChanged(`It was recorded with the kind "${before}", but now has the kind "${now}".`);
  }

  /** Returns the unreached calls `name/0`, `name/1` and so on. */
  callsOf(name: string): StepRecord[] {
    if (!this.lists) {
      this.lists = new Map();
      for (const record of this.unreached.values()) {
        const [, list] = /^(.*)\/(?:0|[1-9]\d*)$/s.exec(record.name) ?? [];
        if (list === undefined || record.kind !== StepKind.CALL) continue;
        if (!this.lists.get(list)?.push(record)) this.lists.set(list, [record]);
      }
    }
    return this.lists.get(name)?.filter((record) => this.unreached.has(record.name)) ?? [];
  }
}
