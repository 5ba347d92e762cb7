// Checks a run from nothing but what its clients saw. It finds lost and invented jobs by comparing sets, and then
// checks the history of each job. The simulator, the kill test and the demo use it.

/** One call of one client. All times are from one monotonic clock. */
export interface Operation {
  client: string;
  invokedMs: number;
  /** When the call returned, or Infinity if it never did. */
  returnedMs: number;
  /** Whether the call was executed (`ok`), was certainly not executed (`failed`), or may have been (`unknown`). */
  outcome: "ok" | "failed" | "unknown";
  action: Action;
}

export type Action =
  /** `key` identifies the intended job. It is the same in all attempts to add it. */
  | { do: "enqueue"; key: string; payload: string; jobId?: string }
  | { do: "fetch"; grants: SeenGrant[] }
  | { do: "ack"; jobId: string; fence: number }
  | { do: "fail"; jobId: string; fence: number; next?: string }
  /** `cancelled` says that the server told the worker to stop. */
  | { do: "heartbeat"; jobId: string; fence: number; cancelled: boolean }
  | { do: "cancel" | "retry" | "delete" | "hold" | "approve" | "reject" | "move"; jobId: string };

export interface SeenGrant {
  jobId: string;
  payload: string;
  attempt: number;
  maxRetries: number;
  fence: number;
  leaseMs: number;
}

/** A job in the final, complete list. */
export interface FinalJob {
  id: string;
  payload: string;
  state: string;
  attempt: number;
}

/** Returns a sentence for each violation. A correct run has none. */
export function checkHistory(history: readonly Operation[], final: readonly FinalJob[]): string[] {
  return [...checkSets(history, final), ...checkTraces(history, final)];
}

/**
 * Checks that no acknowledged job is missing, that every job was requested with its payload, and that no key has two
 * jobs.
 */
function checkSets(history: readonly Operation[], final: readonly FinalJob[]): string[] {
  const breaches: string[] = [];
  const listed = new Map(final.map((job) => [job.id, job]));
  if (listed.size !== final.length) breaches.push("idempotency: the listing has the same job twice");
  const attempted = new Map<string, string>();
  const idOfKey = new Map<string, string>();
  const acknowledged = new Map<string, { key: string; payload: string; client: string; nth: number }>();
  const perClient = new Map<string, number>();
  const deleted = new Set<string>();
  for (const { action, outcome, client } of history) {
    if (action.do === "delete" && outcome !== "failed") deleted.add(action.jobId);
    if (action.do !== "enqueue") continue;
    if (outcome !== "failed") attempted.set(action.key, action.payload);
    if (outcome !== "ok" || !action.jobId) continue;
    const before = idOfKey.get(action.key);
    if (before && before !== action.jobId)
      breaches.push(`idempotency: ${action.key} was answered with ${before} and with ${action.jobId}`);
    idOfKey.set(action.key, action.jobId);
    const nth = (perClient.get(client) ?? 0) + 1;
    perClient.set(client, nth);
    if (!acknowledged.has(action.jobId))
      acknowledged.set(action.jobId, { key: action.key, payload: action.payload, client, nth });
  }
  for (const [id, { key, payload, client, nth }] of acknowledged) {
    const job = listed.get(id);
    if (!job && !deleted.has(id))
      breaches.push(
        `durability: ${id} (${key}) is lost: number ${nth} of ${perClient.get(client)} acknowledged to ${client}`,
      );
    if (job && job.payload !== payload)
      breaches.push(`integrity: ${id} (${key}) has the payload ${job.payload} instead of ${payload}`);
  }
  const payloadsLeft = count([...attempted.values()]);
  for (const job of final) {
    const left = payloadsLeft.get(job.payload) ?? 0;
    if (left === 0)
      breaches.push(
        `integrity: ${job.id} with payload ${job.payload} is there once more often than anybody asked for it`,
      );
    else payloadsLeft.set(job.payload, left - 1);
  }
  return breaches;
}

/** Checks the leases and the final state of each job. Unknown outcomes are interpreted in favour of the server. */
function checkTraces(history: readonly Operation[], final: readonly FinalJob[]): string[] {
  const traces = new Map<string, JobTrace>();
  const traceOf = (id: string): JobTrace => {
    let trace = traces.get(id);
    if (!trace) {
      trace = { grants: [], ends: [], maybeEnded: new Set(), resets: [] };
      traces.set(id, trace);
    }
    return trace;
  };
  const fences = new Map<number, string>();
  const breaches: string[] = [];
  let lostFetches = 0;
  for (const operation of history) {
    const { action, outcome } = operation;
    if (action.do === "fetch") {
      if (outcome === "unknown") lostFetches++;
      for (const grant of outcome === "ok" ? action.grants : []) {
        const other = fences.get(grant.fence);
        if (other) breaches.push(`leases: fence ${grant.fence} was issued twice: for ${other} and for ${grant.jobId}`);
        fences.set(grant.fence, grant.jobId);
        traceOf(grant.jobId).grants.push({ ...grant, operation });
      }
    } else if (action.do === "ack" || action.do === "fail" || action.do === "heartbeat") {
      const accepted = outcome === "ok" && !(action.do === "heartbeat" && action.cancelled);
      if (accepted) traceOf(action.jobId).ends.push({ action, operation });
      if (outcome === "unknown" && action.do !== "heartbeat") traceOf(action.jobId).maybeEnded.add(action.fence);
    } else if (action.do !== "enqueue" && outcome !== "failed") traceOf(action.jobId).resets.push(operation);
  }
  const listed = new Map(final.map((job) => [job.id, job]));
  for (const [id, trace] of traces) breaches.push(...checkTrace(id, trace, lostFetches > 0, listed.get(id)));
  return breaches;
}

interface JobTrace {
  grants: (SeenGrant & { operation: Operation })[];
  /** The acks, failures and heartbeats that were accepted. */
  ends: { action: Extract<Action, { fence: number }>; operation: Operation }[];
  /** The fencing tokens of the acks and failures whose outcome is unknown. */
  maybeEnded: Set<number>;
  /** Retries and other manual operations that were, or may have been, executed. */
  resets: Operation[];
}

function checkTrace(
  id: string,
  { grants, ends, maybeEnded, resets }: JobTrace,
  fetchesLost: boolean,
  last: FinalJob | undefined,
): string[] {
  const breaches: string[] = [];
  grants.sort((a, b) => a.fence - b.fence);
  for (let i = 1; i < grants.length; i++) {
    const [before, after] = [grants[i - 1], grants[i]];
    if (after.operation.returnedMs < before.operation.invokedMs) {
      breaches.push(`leases: ${id}: fence ${after.fence} was issued before fence ${before.fence}`);
    }
    if (resets.length > 0) continue;
    const step = after.attempt - before.attempt;
    if (step < 1 || (step > 1 && !fetchesLost))
      breaches.push(`attempts: ${id}: attempt ${before.attempt} was followed by attempt ${after.attempt}`);
    const ended =
      maybeEnded.has(before.fence) ||
      ends.some(({ action }) => action.do !== "heartbeat" && action.fence === before.fence);
    const leaseMs = Math.max(
      before.leaseMs,
      ...ends.filter(({ action }) => action.do === "heartbeat" && action.fence === before.fence).map(() => 60_000),
    );
    if (!ended && !fetchesLost && after.operation.returnedMs - before.operation.invokedMs < leaseMs - 1) {
      breaches.push(`leases: ${id}: leased again (fence ${after.fence}) while the lease of fence ${before.fence} ran`);
    }
  }
  const altered = last && grants.find(({ payload }) => payload !== last.payload);
  if (altered)
    breaches.push(`integrity: ${id}: the lease with fence ${altered.fence} had another payload than the job`);
  const beyond = grants.find(({ attempt, maxRetries }) => attempt > Math.max(1, maxRetries));
  if (beyond && resets.length === 0)
    breaches.push(`attempts: ${id}: attempt ${beyond.attempt} of ${beyond.maxRetries} was leased`);
  const first = grants[0];
  if (first && resets.length === 0 && first.attempt !== 1 && !fetchesLost)
    breaches.push(`attempts: ${id}: the first attempt was number ${first.attempt}`);
  const acks = ends.filter(({ action }) => action.do === "ack");
  if (acks.length > 1 && resets.length === 0) breaches.push(`finality: ${id}: ${acks.length} acks were accepted`);
  for (const { action, operation } of ends) {
    if (action.fence === 0) continue;
    const newer = grants.find(
      (grant) => grant.fence > action.fence && grant.operation.returnedMs < operation.invokedMs,
    );
    if (newer)
      breaches.push(
        `fencing: ${id}: ${action.do} with fence ${action.fence} was accepted after fence ${newer.fence} was issued`,
      );
    if (action.do !== "ack") continue;
    const again = grants.find((grant) => grant.operation.invokedMs > operation.returnedMs);
    if (again && resets.length === 0)
      breaches.push(`finality: ${id}: leased (fence ${again.fence}) after its ack was accepted`);
  }
  if (acks.length > 0 && resets.length === 0 && last && last.state !== "completed")
    breaches.push(`finality: ${id}: its ack was accepted, but at the end it is ${last.state}`);
  const died = ends.find(({ action }) => action.do === "fail" && action.next === "dead");
  if (died && resets.length === 0) {
    const grant = grants.find((one) => one.fence === died.action.fence);
    if (grant && grant.attempt < grant.maxRetries)
      breaches.push(`attempts: ${id}: dead after attempt ${grant.attempt} of ${grant.maxRetries}`);
    if (last && last.state !== "dead")
      breaches.push(`finality: ${id}: it was dead, but at the end it is ${last.state}`);
  }
  return breaches;
}

function count(values: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const value of values) counts.set(value, (counts.get(value) ?? 0) + 1);
  return counts;
}
