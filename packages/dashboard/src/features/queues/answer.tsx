import type { Queue } from "@corvo/gen/corvo/v1/queue_pb.js";
import type { QueueStatus } from "../../words/queues.js";

/** One sentence about all queues: is it fine, and if not, which ones need an operator. */
export function QueuesAnswer({ rows }: { rows: readonly { queue: Queue; status: QueueStatus }[] }) {
  const bad = rows.filter(({ status }) => status.needsYou);
  const paused = rows.filter(({ queue }) => queue.paused).length;
  const fine = rows.length - bad.length - paused;
  const rest = `${paused > 0 ? `${paused} ${paused === 1 ? "is" : "are"} paused, ` : ""}${fine} keep up.`;
  if (rows.length === 0) return "Nothing waits here.";
  if (bad.length === 0 && paused === 0) return <b>All {rows.length} queues keep up.</b>;
  if (bad.length === 0)
    return (
      <>
        <b>No queue is stuck.</b> {upper(rest)}
      </>
    );
  const worst = bad.slice(0, 2).map(({ queue, status }) => `${queue.name} (${status.text})`);
  return (
    <>
      <b>
        {bad.length} {bad.length === 1 ? "needs" : "need"} you:
      </b>{" "}
      {worst.join(", ")}
      {bad.length > worst.length ? " and others" : ""}. {upper(rest)}
    </>
  );
}

const upper = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
