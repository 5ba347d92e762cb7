// The thread of a shard other than the first. It has the shard's log, Raft group, peer port, engine and read view.
import { parentPort, workerData } from "node:worker_threads";
import { type Command, type Reply, VirtualClock } from "@corvo/replica";
import { logTo } from "../../log.js";
import { killAtFailpoint } from "../../startup/failpoints.js";
import { nodeClock } from "../../startup/node-platform.js";
import { isConnectionError } from "../../uncaught.js";
import type { LocalShard } from "../local-shard.js";
import { LocalOpener } from "../opener.js";
import { copyable, packed } from "./errors.js";
import { writeEvents } from "./events.js";
import { type Life, methodsOf, type ThreadData } from "./host.js";
import { type Outbox, ToShard } from "./messages.js";
import { Port } from "./port.js";
import { Signals } from "./signals.js";
import { statusOf } from "./status.js";

/** The status can change without an entry, for example when the disk has room again. */
const statusCheckMs = 250;

const data = workerData as ThreadData;
const signals = new Signals(data.signals);
const current = { isGone: () => false };
let shard: LocalShard | undefined;
/** What the main thread has got: the serial of the last status, and the number of the last event. */
const sent = { status: 0, event: 0 };
/** What it has not got yet: four numbers for each applied entry, and the durations of syncs. */
let applied: number[] = [];
let syncs: number[] = [];

const port: Port = new Port(parentPort!, data.results, signals, {
  invoke(name, given, isGone) {
    current.isGone = isGone;
    return methods[name](...given);
  },
  command,
  status: () => shard && statusOf(shard, ++sent.status),
  changes,
});

const log = logTo((level, message, facts) => port.notice("log", level, message, facts && copyable(facts)));

function onFatal(cause: unknown, message?: string): void {
  port.notice("fatal", packed(cause), message);
  port.send();
}

const virtualClock = data.hasVirtualClock ? new VirtualClock(nodeClock) : undefined;
const options = { ...data.options, levels: { ...data.levels, neededBy: () => 1 }, virtualClock, clock: nodeClock };
const opener = new LocalOpener({ shard: data.shard, options, log, onFatal }, Promise.resolve(data.core));

const life: Life = {
  open: (belonging) => opener.open(belonging),
  async start() {
    const started = await opener.start();
    Object.assign(methods, methodsOf(started, port, current));
    started.observe({
      applied(...entry) {
        applied.push(...entry);
        port.planned();
      },
      synced: (ms) => void syncs.push(ms),
    });
    shard = started;
    sendChanges(started);
  },
  follow: (level) => opener.follow(() => level),
  close: () => opener.close(),
};
const methods = { ...life } as unknown as Record<string, (...given: unknown[]) => unknown>;

function command(way: number, given: Command, reply: Reply, queues: string[], mayBeRepeated: boolean): void {
  const { replica } = shard!;
  if (way === ToShard.submit) return replica.submit(given, reply);
  if (way === ToShard.attempt) return replica.longPolls.attempt(given, queues, mayBeRepeated, reply);
  void replica.dryRun(given).then((refusal) => (refusal ? reply.refused(refusal) : reply.answer(new Uint8Array(0), 0)));
}

/** `ShardThread.changes` reads it. */
function changes(outbox: Outbox): void {
  const { engine } = shard!.replica;
  writeEvents(outbox, engine.events, sent.event);
  sent.event = engine.events.lastSeq;
  outbox.add(engine.takeRefilled(), syncs, applied);
  [syncs, applied] = [[], []];
}

function sendChanges(started: LocalShard): void {
  let last = "";
  setInterval(() => {
    const now = JSON.stringify(statusOf(started, 0));
    if (now !== last) port.planned();
    last = now;
  }, statusCheckMs);
}

killAtFailpoint(process.env.CORVO_FAILPOINT);
process.on("exit", () => signals.end());
process.on("uncaughtException", (cause) => {
  if (isConnectionError(cause)) return log.debug("connection with a member failed", { error: cause.message });
  onFatal(cause, "uncaught exception; exiting");
  process.exit(1);
});
