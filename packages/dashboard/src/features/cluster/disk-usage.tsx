// Shows what uses the disk of the node that serves the dashboard, and which queues use the most.
import type { DiskUsage as Usage } from "@corvo/gen/corvo/v1/cluster_pb.js";
import type { ReactNode } from "react";
import { Bar } from "../../components/data.js";
import { usePolled } from "../../live/use-polled.js";
import { Link } from "../../router/link.js";
import { queueSettings } from "../../words/addresses.js";
import { bytes } from "../../words/numbers.js";

const queuesShown = 7;

export function DiskUsage({ nodeId, usage }: { nodeId: string; usage: Usage }) {
  const uses: [title: string, bytes: bigint][] = [
    ["Unfinished jobs", usage.unfinishedBytes],
    ["Finished jobs", usage.finishedBytes],
    ["Waiting to be freed", usage.reclaimableBytes],
    ["Log", usage.logBytes],
    ["Snapshots", usage.snapshotBytes],
    ["Search index", usage.searchIndexBytes],
    ["Reserved for a full disk", usage.reservedBytes],
  ];
  const total = uses.reduce((sum, [, size]) => sum + size, 0n);
  const queues = (usePolled("queues") ?? [])
    .map(({ name, unfinishedBytes, finishedBytes }) => ({ name, size: unfinishedBytes + finishedBytes }))
    .filter(({ size }) => size > 0n)
    .sort((a, b) => Number(b.size - a.size))
    .slice(0, queuesShown);
  return (
    <section className="band" aria-label="Disk usage">
      <div className="w3">
        <div className="cap">
          <h2>Disk usage</h2>
          <span className="t-12 muted">
            {bytes(total)} on {nodeId}
          </span>
        </div>
        {uses.map(([title, size]) => (
          <Share key={title} name={title} size={size} of={total} />
        ))}
      </div>
      <div className="w3">
        <div className="cap">
          <h2>Largest queues on disk</h2>
        </div>
        {queues.length === 0 && <p className="muted">No queue has finished jobs or large payloads.</p>}
        {queues.map(({ name, size }) => (
          <Share key={name} name={<Link to={queueSettings(name)}>{name}</Link>} size={size} of={queues[0].size} />
        ))}
      </div>
    </section>
  );
}

function Share({ name, size, of }: { name: ReactNode; size: bigint; of: bigint }) {
  return (
    <div className="disk-share">
      <span>{name}</span>
      <Bar share={Number(size) / Math.max(1, Number(of))} />
      <span className="n">{bytes(size)}</span>
    </div>
  );
}
