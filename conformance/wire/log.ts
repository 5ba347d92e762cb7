// Reads the log of a stopped server, and replays it on both the engine and the model to check that they agree.
import { slotJitterMs } from "@corvo/engine";
import { archiveSegmentBytesMax, nodeDisk, openStorage } from "@corvo/storage";
import type { Command, Entry, Outcome } from "../../packages/simulator/src/model/command.js";
import { Model } from "../../packages/simulator/src/model/model.js";
import { same, tolerated } from "../../packages/simulator/src/model-check.js";
import { Subject } from "../../packages/simulator/src/subject.js";
import { decodeEntry } from "../../packages/simulator/src/wire/entry.js";

export interface Logged {
  entry: Entry;
  bytes: Uint8Array;
  term: number;
  /** Whether the entry belongs to Raft itself, so that the engine does not apply it. */
  foreign: boolean;
}

/** Reads all log entries in a data directory. */
export async function readLog(dir: string): Promise<Logged[]> {
  const random = { bytes: (length: number) => new Uint8Array(length) };
  const storage = await openStorage({
    disk: nodeDisk(dir),
    random: random as never,
    monotonicMs: () => 0,
    onFailure: () => {},
  });
  const entries: Logged[] = [];
  for await (const slice of storage.log.read(storage.log.firstIndex, storage.log.lastIndex)) {
    for (const { index, term, type, data } of slice) {
      const foreign = type !== 0 || data.length === 0;
      const bytes = data.slice();
      entries.push({
        entry: foreign ? { index, clockMs: 0, commands: [] } : decodeEntry(index, bytes),
        bytes,
        term,
        foreign,
      });
    }
  }
  await storage.close();
  return entries;
}

/** The server logs these commands by itself: time, leadership, scheduled runs, missing dependencies and bulk tasks. */
export function isServersOwn(command: Command): boolean {
  return (
    ["tick", "leadership", "scheduleSlots", "failDependents"].includes(command.verb) ||
    (command.verb === "bulk" && command.of !== undefined)
  );
}

/** Adds to a bulk command which of its jobs the engine postponed to a later command. */
export function withLater(command: Command, answer: Outcome): Command {
  if (command.verb !== "bulk" || answer.kind !== "bulk") return command;
  return { ...command, later: [...answer.outcomes.keys()].filter((i) => answer.outcomes[i] === "again") };
}

/** Applies a logged entry to the engine, after giving its commands the job IDs that only the engine knows. */
export function applyLogged(engine: Subject, entry: Entry, bytes: Uint8Array, term: number): (Outcome | "again")[] {
  for (const command of entry.commands)
    if (command.verb === "failDependents") command.dependency = engine.dependencyId(command.serial);
  return engine.applyBytes(entry, bytes, term);
}

/** Applies a log to the engine and the model, and returns the model. `each` is called after every entry. */
export function replayLog(log: readonly Logged[], each: (model: Model, entry: Entry) => void = () => {}): Model {
  const engine = new Subject(undefined, undefined, { archiveSegmentBytesMax });
  const model = new Model();
  model.state.jitterMs = slotJitterMs;
  for (const { entry, bytes, term, foreign } of log) {
    if (foreign) {
      engine.skip(entry.index, term);
      continue;
    }
    const answers = applyLogged(engine, entry, bytes, term);
    model.begin(entry.index, entry.clockMs);
    for (const [i, logged] of entry.commands.entries()) {
      const answer = answers[i];
      if (answer === "again") continue;
      const expected = model.run(withLater(logged, answer));
      model.adopt(expected, answer);
      same(`engine's answer to command ${i} of entry ${entry.index}`, tolerated(answer, expected), expected);
    }
    model.end();
    each(model, entry);
  }
  return model;
}
