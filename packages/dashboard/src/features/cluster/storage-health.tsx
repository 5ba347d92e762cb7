// Shows when each node's disk will be full, and the damage that each node has found in its archive.
import type { ArchiveStatus, ClusterNode, DiskForecast } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { useNow } from "../../api/server-status.js";
import { StateMark } from "../../components/data.js";
import { age, bytes, count } from "../../words/numbers.js";
import { msOf } from "../../words/time.js";

const remedies: Readonly<Record<string, string>> = {
  finished: "Finished jobs grow fastest. Shorten their retention, set a size limit, or enlarge the disk.",
  unfinished: "The backlog grows fastest. Start more workers, or enlarge the disk.",
  other: "The files of other programs grow fastest. Move them, or enlarge the disk.",
};

export function StorageHealth({ nodes }: { nodes: readonly ClusterNode[] }) {
  // Only admins of the whole server get these fields.
  const known = nodes.filter(({ archive, reachable, self }) => archive !== undefined && (reachable || self));
  if (known.length === 0) return null;
  return (
    <section className="band" aria-label="Forecast and archive check">
      <div className="w3">
        <div className="cap">
          <h2>Disk forecast</h2>
        </div>
        {known.map(({ id, diskForecast }) => (
          <Forecast key={id} node={id} forecast={diskForecast} />
        ))}
      </div>
      <div className="w3">
        <div className="cap">
          <h2>Archive check</h2>
        </div>
        {known.map(({ id, archive }) => (
          <Archive key={id} node={id} archive={archive!} />
        ))}
      </div>
    </section>
  );
}

function Forecast({ node, forecast }: { node: string; forecast?: DiskForecast }) {
  const now = useNow();
  if (forecast === undefined) return <p className="muted">{node} needs five minutes for its first forecast.</p>;
  const fullMs = msOf(forecast.fullAt);
  if (fullMs === undefined) return <p className="muted">{node} has enough space for at least two weeks.</p>;
  return (
    <>
      <Problem text={`${node} will be full in about ${age(Math.max(60_000, fullMs - now))}`} />
      <p>
        It gains {bytes(forecast.growthBytesPerDay)} a day. {remedies[forecast.cause]}
      </p>
    </>
  );
}

function Archive({ node, archive }: { node: string; archive: ArchiveStatus }) {
  const { lostRecords, lostJobIds, damagedRecords, repairedRecords, problem, checkedAt } = archive;
  if (lostRecords + damagedRecords + repairedRecords === 0 && problem === "")
    return (
      <p className="muted">
        {node} has found no damage{checkedAt === undefined && " so far"}.
      </p>
    );
  return (
    <>
      {lostRecords > 0 && <Problem text={`${node} has lost ${count(lostRecords, "record")}`} />}
      {lostJobIds.length > 0 && (
        <p>
          No node has an intact copy. Get these jobs from a backup if you need them, and then delete them:{" "}
          <code>{lostJobIds.join(", ")}</code>
        </p>
      )}
      {damagedRecords > 0 && <Problem text={`${node} cannot repair ${count(damagedRecords, "record")} yet`} />}
      {problem !== "" && (
        <p>
          {node} reports: {problem}
        </p>
      )}
      {repairedRecords > 0 && (
        <p>
          {node} has repaired {count(repairedRecords, "record")} since it started. Check its disk.
        </p>
      )}
    </>
  );
}

function Problem({ text }: { text: string }) {
  return (
    <p>
      <StateMark state="dead" icon="warn" word={text} />
    </p>
  );
}
