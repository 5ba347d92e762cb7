// The page that shows the cluster and its nodes.
import {
  type ClusterNode,
  ClusterService,
  type GetClusterStatusResponse,
  type ShardStatus,
} from "@corvo/gen/corvo/v1/cluster_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { useNow } from "../../api/server-status.js";
import { corvo } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { ActionButton, Button } from "../../components/button.js";
import { Chart } from "../../components/chart.js";
import { ConditionList } from "../../components/condition-list.js";
import { copyText } from "../../components/copy.js";
import { Age, Bar, StateMark } from "../../components/data.js";
import { Dialog } from "../../components/dialog.js";
import { PageHead } from "../../components/page-head.js";
import { LoadingLive } from "../../components/panel-state.js";
import { Stat } from "../../components/stat.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { usePolled, useServerFact } from "../../live/use-polled.js";
import { namespaceList, needsAttention, problemsText, toleranceText } from "../../words/cluster.js";
import { age, amount, bytes, duration, exact, rate } from "../../words/numbers.js";
import { clock, msOf } from "../../words/time.js";
import { BackupButton } from "./backup.js";
import { DiskUsage } from "./disk-usage.js";

const { getClusterStatus, transferLeadership, drainNode, undrainNode } = ClusterService.method;
const backup = corvo("backup", "create", "corvo.backup");

export default function ClusterPage() {
  const cluster = usePolled("cluster");
  // The leader answers polls, so a node's `self` does not mean the node that the browser is connected to.
  const connectedId = useLive(getClusterStatus, {}, { everyMs: 30_000 }).data?.nodeId;
  const [asks, setAsks] = useState(false);
  const [asksToDrain, setAsksToDrain] = useState(false);
  return (
    <>
      <PageHead
        title="Cluster"
        call={call(getClusterStatus, {}, corvo("cluster", "status"))}
        menu={[{ label: "Copy backup command", icon: "terminal", act: () => void copyText(backup) }]}
        summary={
          cluster && (
            <>
              <b>{problemsText(cluster.conditions.filter(needsAttention).length)}</b> {toleranceText(cluster)}
            </>
          )
        }
      >
        {cluster && cluster.nodes.length > 1 && (
          <ActionButton method={transferLeadership} onClick={() => setAsks(true)}>
            Transfer leadership
          </ActionButton>
        )}
        {cluster && cluster.nodes.length > 1 && (
          <ActionButton method={drainNode} onClick={() => setAsksToDrain(true)}>
            Drain or undrain
          </ActionButton>
        )}
        <BackupButton />
      </PageHead>
      {cluster === undefined ? (
        <LoadingLive needs={[]} />
      ) : (
        <>
          <ConditionList conditions={cluster.conditions} isDetailed />
          <Numbers cluster={cluster} />
          <Lanes cluster={cluster} />
          <DataTable
            label="Nodes"
            layout="t-nodes"
            columns={nodeColumns(cluster, connectedId)}
            rows={cluster.nodes}
            idOf={({ id }) => id}
          />
          {cluster.nodes.length > 1 && (
            <p className="table-note">Round trips and clock skew are measured from {cluster.nodeId}.</p>
          )}
          {cluster.groups.length > 0 && (
            <DataTable
              label="Shards"
              layout="t-shards"
              columns={shardColumns}
              rows={cluster.groups}
              idOf={({ shard }) => String(shard)}
            />
          )}
          <Facts cluster={cluster} />
          {cluster.diskUsage && <DiskUsage nodeId={cluster.nodeId} usage={cluster.diskUsage} />}
        </>
      )}
      {asksToDrain && cluster && <DrainDialog nodes={cluster.nodes} onClose={() => setAsksToDrain(false)} />}
      {asks && cluster && <TransferDialog cluster={cluster} onClose={() => setAsks(false)} />}
    </>
  );
}

function Numbers({ cluster }: { cluster: GetClusterStatusResponse }) {
  const now = useNow();
  const { nodes, leaderId, term, appliedIndex, applyPendingNow, applyMaxPending, overloadTotal } = cluster;
  const voters = nodes.filter((node) => node.voter);
  const reachable = voters.filter((node) => node.reachable || node.self).length;
  const since = msOf(cluster.leaderSince);
  const pace = nodes.find((node) => node.self)?.entriesPerSecond ?? 0;
  return (
    <section className="band stats" aria-label="Current statistics">
      <Stat title="Voting nodes" value={exact(reachable)} unit={`of ${Math.max(1, voters.length)}`} note="reachable" />
      <Stat
        title={cluster.shards > 1 ? "Leader of shard 0" : "Leader"}
        value={leaderId || "none"}
        note={`${since === undefined ? "" : `for ${age(Math.max(1000, now - since))}, `}term ${exact(term)}`}
      />
      <Stat title="Log index" value={exact(BigInt(appliedIndex || 0))} note={`${rate(pace)} entries per second`} />
      <Stat
        title="Commit latency (p99)"
        value={cluster.commitP99Us > 0n ? trip(Number(cluster.commitP99Us) / 1000) : undefined}
        note="over the last minute"
      />
      <Stat
        title="Pending writes"
        value={exact(applyPendingNow)}
        note={`limit ${amount(applyMaxPending)}, ${amount(overloadTotal)} rejected`}
      />
      <BackupStat cluster={cluster} />
    </section>
  );
}

function BackupStat({ cluster }: { cluster: GetClusterStatusResponse }) {
  const now = useNow();
  const continuous = cluster.nodes.flatMap((node) => ((node.reachable || node.self) && node.continuousBackup) || []);
  if (continuous.length > 0) {
    const lagMs = Math.max(...continuous.map((one) => Number(one.lagMs)));
    return (
      <Stat
        title="Continuous backup"
        value={continuous.some(({ problem }) => problem !== "") ? "failing" : "working"}
        note={lagMs === 0 ? "up to date" : `${age(Math.max(1000, lagMs))} behind`}
      />
    );
  }
  const backup = msOf(cluster.backupAt);
  return (
    <Stat
      title="Last backup"
      value={backup === undefined ? "none" : clock(backup, now, { seconds: false })}
      note={backup === undefined ? "no backup recorded" : `${age(Math.max(1000, now - backup))} ago`}
    />
  );
}

/** How far each node is in the log. */
function Lanes({ cluster }: { cluster: GetClusterStatusResponse }) {
  // Only a leader knows how far the others are.
  if (cluster.nodes.length < 2 || cluster.leaderId === "") return null;
  const worst = Math.max(1000, ...cluster.nodes.map(({ lag }) => Number(lag)));
  return (
    <section className="band" aria-labelledby="lanes">
      <div className="w6">
        <div className="cap">
          <h2 id="lanes">Replication progress</h2>
          <span className="t-12 muted">last {amount(worst)} log entries</span>
        </div>
        {cluster.nodes.map(({ id, lag, role, self, reachable, copiedBytes, copyTotalBytes }) => {
          const isCopying = copyTotalBytes > 0n;
          const done = isCopying ? Number(copiedBytes) / Number(copyTotalBytes) : 1 - Number(lag) / worst;
          const share = `${Math.max(1, done * 99.6)}%`;
          const progress = isCopying ? `${Math.floor(done * 100)}% copied` : `${exact(lag)} behind`;
          const silent = !reachable && !self;
          const words = silent
            ? "unreachable"
            : role === "Leader"
              ? "leader"
              : lag === 0n && !isCopying
                ? "up to date"
                : progress;
          const tone = silent || isCopying || lag > 1000n ? "late" : "ok";
          return (
            <div key={id} className="lane">
              <b>{id}</b>
              <svg height="24" role="img" aria-label={`${id}: ${words}`}>
                <rect className="todo" y="10" width="100%" height="4" rx="2" />
                {!silent && <rect className={tone} y="10" width={share} height="4" rx="2" />}
                {!silent && <circle className={tone} cx={share} cy="12" r="5" />}
              </svg>
              <span className="n muted">{words}</span>
            </div>
          );
        })}
      </div>
    </section>
  );
}

const unknown = <span className="zero">–</span>;

const nodeColumns = ({ leaderId }: GetClusterStatusResponse, connectedId?: string): Column<ClusterNode>[] => [
  { title: "Node", phone: 1, className: "name", cell: ({ id }) => id },
  { title: "Role", phone: 2, cell: (node) => <Role node={node} isConnected={node.id === connectedId} /> },
  {
    title: "Address",
    className: "muted",
    low: true,
    cell: ({ clientUrl, address }) => <span title={`Clients: ${clientUrl}\nNodes: ${address}`}>{address || "–"}</span>,
  },
  { title: "Version", phone: 3, className: "muted", cell: (node) => <Version node={node} /> },
  { title: "Applied", number: true, low: true, cell: ({ appliedIndex }) => exact(appliedIndex) },
  {
    title: "Lag",
    phone: 4,
    number: true,
    cell: ({ lag, reachable }) =>
      !reachable || leaderId === "" ? (
        unknown
      ) : (
        <span className={lag === 0n ? "zero" : undefined}>
          {exact(lag)} <span className="phone">behind</span>
        </span>
      ),
  },
  { title: "Round trip", number: true, cell: ({ roundTripUs }) => <Micros us={roundTripUs} /> },
  { title: "Fsync (p99)", number: true, cell: ({ syncP99Us }) => <Micros us={syncP99Us} /> },
  { title: "Disk", cell: (node) => <Disk node={node} /> },
  {
    title: "Snapshot",
    number: true,
    low: true,
    className: "muted",
    cell: ({ snapshotAt }) => <Age since={msOf(snapshotAt)} />,
  },
  {
    title: "Clock skew",
    number: true,
    low: true,
    className: "muted",
    cell: ({ clockOffsetMs: ms, reachable }) =>
      reachable ? `${ms < 0n ? "−" : "+"}${exact(ms < 0n ? -ms : ms)} ms` : unknown,
  },
];

const shardColumns: Column<ShardStatus>[] = [
  { title: "Shard", phone: 1, className: "name", cell: ({ shard }) => `Shard ${shard}` },
  {
    title: "Leader",
    phone: 3,
    cell: ({ leaderId }) => leaderId || <StateMark state="dead" icon="offline" word="no leader" />,
  },
  {
    title: "Namespaces",
    phone: 2,
    cell: ({ namespaces }) => (
      <span className={namespaces.length === 0 ? "zero" : undefined}>{namespaceList(namespaces)}</span>
    ),
  },
  { title: "Events/s", number: true, cell: ({ eventsPerSecond }) => rate(eventsPerSecond) },
  { title: "Unfinished jobs", number: true, cell: ({ liveJobs }) => amount(liveJobs) },
  { title: "Log index", number: true, cell: ({ appliedIndex }) => exact(BigInt(appliedIndex || 0)) },
];

/** A node without others sends no reports, but every poll names its version. */
function Version({ node: { version, self } }: { node: ClusterNode }) {
  const own = useServerFact("serverVersion");
  return version || (self && own) || "–";
}

/** Formats a round-trip time, like `0.4 ms`. It keeps a decimal because most are below one millisecond. */
const trip = (ms: number): string => (ms < 10 ? `${ms.toFixed(1)} ms` : duration(ms));

function Micros({ us }: { us: bigint }) {
  return us === 0n ? unknown : trip(Number(us) / 1000);
}

/** The server keeps no history of commit times, so this has the worst of each minute since the page was opened. */
function CommitChart({ p99Us }: { p99Us: bigint }) {
  const minute = Math.floor(useNow() / 60_000);
  const [times, setTimes] = useState<ReadonlyMap<number, number>>(new Map());
  const ms = Number(p99Us) / 1000;
  if (ms > (times.get(minute) ?? 0)) setTimes(new Map([...[...times].slice(-60), [minute, ms]]));
  const minutes = Math.min(60, Math.max(5, minute - Math.min(minute, ...times.keys()) + 1));
  const values = Array.from({ length: minutes }, (_, i) => times.get(minute - minutes + 1 + i));
  return (
    <Chart
      title="Commit latency (p99)"
      note={<span className="t-12 muted">since page load</span>}
      lines={[{ name: "p99", tone: "active", values }]}
      bars
      endMs={minute * 60_000}
      stepMs={60_000}
      format={trip}
    />
  );
}

const changesShown = 5;

/** Shows the cluster's configuration and its past leaders. */
function Facts({ cluster }: { cluster: GetClusterStatusResponse }) {
  const now = useNow();
  const [showsAll, setShowsAll] = useState(false);
  const { snapshot, leaderChanges, sqliteMirror: view, memoryLimitBytes: limit } = cluster;
  const rows = [
    ["Unfinished jobs", amount(cluster.liveJobs)],
    ["Memory", bytes(cluster.memoryUsedBytes) + (limit > 0n ? ` of ${bytes(limit)}` : "")],
    [
      "Snapshot",
      snapshot && snapshot.count > 0
        ? `${bytes(snapshot.latestSize)}, index ${exact(snapshot.latestIndex)}`
        : "none yet",
    ],
    ["Search index", view && `${view.state}${view.lag > 0n ? `, ${exact(view.lag)} behind` : ""}`],
  ];
  const expiries = cluster.nodes.flatMap(({ certificateExpiresAt }) => msOf(certificateExpiresAt) ?? []);
  const leftMs = Math.min(...expiries) - now;
  if (expiries.length > 0) rows.push(["TLS certificate", leftMs > 0 ? `expires in ${age(leftMs)}` : "expired"]);
  return (
    <section className="band" aria-label="Details and leader changes">
      <CommitChart p99Us={cluster.commitP99Us} />
      <div className="w2">
        <div className="cap">
          <h2>Details of {cluster.nodeId}</h2>
        </div>
        <dl className="facts">
          {rows.map(([name, value]) => (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
      </div>
      <div className="w2">
        <div className="cap">
          <h2>Leader changes</h2>
        </div>
        {leaderChanges.length === 0 ? (
          <p className="muted">None since {cluster.nodeId} started.</p>
        ) : (
          <ul className="log">
            {leaderChanges.slice(0, showsAll ? undefined : changesShown).map(({ at, leaderId, gapMs }) => (
              <li key={String(msOf(at))}>
                <span className="muted">{clock(msOf(at) ?? 0, now)}</span>
                <span>
                  {leaderId || "Another node"} became leader after {duration(Number(gapMs))} without a leader
                </span>
              </li>
            ))}
          </ul>
        )}
        {!showsAll && leaderChanges.length > changesShown && (
          <Button kind="quiet" onClick={() => setShowsAll(true)}>
            Show {leaderChanges.length - changesShown} more
          </Button>
        )}
      </div>
    </section>
  );
}

function Disk({ node: { diskBytes, diskFreeBytes, reachable } }: { node: ClusterNode }) {
  if (diskBytes === 0n || !reachable) return unknown;
  const used = 1 - Number(diskFreeBytes) / Number(diskBytes);
  return (
    <span className="disk">
      <Bar share={used} tone={used > 0.85 ? "dead" : undefined} />
      <span className="muted">{bytes(diskFreeBytes)} free</span>
    </span>
  );
}

function Role({
  node: { role, voter, self, reachable, drained },
  isConnected,
}: {
  node: ClusterNode;
  isConnected: boolean;
}) {
  if (!reachable && !self) return <StateMark state="dead" icon="offline" word="unreachable" />;
  const name = role === "" ? "node" : role.toLowerCase();
  return `${name}${voter ? "" : ", non-voting"}${drained ? ", drained" : ""}${isConnected ? " (this node)" : ""}`;
}

function TransferDialog({ cluster, onClose }: { cluster: GetClusterStatusResponse; onClose(): void }) {
  const act = useAct();
  const others = cluster.nodes.filter(
    (node) => node.voter && node.reachable && !node.drained && node.role === "Follower",
  );
  const [nodeId, setNodeId] = useState("");
  const transfer = call(transferLeadership, { nodeId }, corvo("cluster", "transfer", nodeId));
  return (
    <Dialog
      title="Transfer leadership"
      action="Transfer"
      blocked={
        others.length === 0
          ? "No other node can take over"
          : nodeId !== "" && !others.some(({ id }) => id === nodeId)
            ? `${nodeId} can no longer take over`
            : undefined
      }
      call={transfer}
      onAct={() => act(transfer, { done: "Leadership transferred" })}
      onClose={onClose}
    >
      <p>Writes pause briefly while the new leader takes over. No data is lost.</p>
      {cluster.shards > 1 && <p>This only moves the leader of shard 0. The other shards are balanced automatically.</p>}
      <label className="labelled">
        New leader
        <span className="field">
          <select value={nodeId} onChange={(event) => setNodeId(event.target.value)}>
            <option value="">The most up-to-date node</option>
            {others.map(({ id }) => (
              <option key={id}>{id}</option>
            ))}
          </select>
        </span>
      </label>
    </Dialog>
  );
}

function DrainDialog({ nodes, onClose }: { nodes: ClusterNode[]; onClose(): void }) {
  const act = useAct();
  // The node is kept as it was chosen, so that a live update cannot turn the action into its opposite.
  const [{ id: name, drained }, choose] = useState(nodes.find((node) => node.drained) ?? nodes[0]);
  const drain = call(drainNode, { name }, corvo("cluster", "drain", name));
  const undrain = call(undrainNode, { name }, corvo("cluster", "undrain", name));
  return (
    <Dialog
      title="Drain or undrain a node"
      action={drained ? "Undrain" : "Drain"}
      call={drained ? undrain : drain}
      onAct={() =>
        drained
          ? act(undrain, { done: `${name} can lead again` })
          : act(drain, { done: `${name} is marked as drained` })
      }
      onClose={onClose}
    >
      <p>A drained node leaves the leadership to other nodes until you undrain it. It still stores data and votes.</p>
      <label className="labelled">
        Node
        <span className="field">
          <select value={name} onChange={(event) => choose(nodes[event.target.selectedIndex])}>
            {nodes.map(({ id }) => (
              <option key={id}>{id}</option>
            ))}
          </select>
        </span>
      </label>
    </Dialog>
  );
}
