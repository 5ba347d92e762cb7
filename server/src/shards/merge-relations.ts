import type { BatchRecord, ChainRecord, ChainStepRecord, WebhookRecord } from "@corvo/engine";
import { parseEntityId } from "@corvo/protocol";
import type { ReadAccess } from "./interfaces.js";

const members = ["total", "pending", "succeeded", "failed", "cancelled", "deleted"] as const;

/** The ID of a batch without the namespace that a caller may write before it. */
export function bareBatchId(text: string): string {
  return text.slice(text.lastIndexOf(":") + 1);
}

/** The shard of the batch itself. */
export function homeOfBatch(text: string, shards: number): number {
  return (parseEntityId("batch_", bareBatchId(text))?.serial ?? 0) % shards;
}

/** A batch with its members in all shards. `home`: the shard of the batch itself; those of parts that have ended count there. */
export function mergedBatch(found: readonly (BatchRecord | undefined)[], home: number): BatchRecord | undefined {
  const own = found[home];
  if (own === undefined) return undefined;
  const parts = found.filter((part, shard) => shard !== home && part !== undefined && part.state !== "completed");
  const merged = { ...own };
  for (const name of members) for (const part of parts) merged[name] += part![name];
  return merged;
}

/** A chain whose steps are in several shards: each has a record with its own jobs, and only one of them goes on. */
export function mergedChain(found: readonly (ChainRecord | undefined)[]): ChainRecord | undefined {
  const records = found.filter((record) => record !== undefined).sort((a, b) => b.step - a.step);
  const current = records.find(({ state }) => state !== "elsewhere") ?? records[0];
  if (current === undefined) return undefined;
  const withJob = (steps: (ChainStepRecord | undefined)[]): ChainStepRecord | undefined =>
    steps.find((step) => step !== undefined && step.jobId !== "") ?? steps[0];
  return {
    ...current,
    state: current.state === "elsewhere" ? "running" : current.state,
    steps: current.steps.map((_, i) => withJob(records.map(({ steps }) => steps[i]))!),
    onFailure: withJob(records.map(({ onFailure }) => onFailure)),
    onExit: withJob(records.map(({ onExit }) => onExit)),
    createdMs: Math.min(...records.map(({ createdMs }) => createdMs)),
    endedMs: current.state === "elsewhere" ? 0 : current.endedMs,
  };
}

/** Each shard delivers its own events, so it counts them. */
export function mergedWebhooks([own, ...others]: readonly (readonly WebhookRecord[])[]): WebhookRecord[] {
  return own.map((hook) => {
    const all = [hook, ...others.flatMap((hooks) => hooks.filter((one) => isSameWebhook(one, hook)))];
    const latest = all.reduce((a, b) => (b.lastMs > a.lastMs ? b : a));
    const merged = { ...hook, lastStatus: latest.lastStatus, lastError: latest.lastError, lastMs: latest.lastMs };
    for (const name of ["delivered", "pending", "dead", "dropped"] as const)
      merged[name] = all.reduce((sum, one) => sum + one[name], 0);
    return merged;
  });
}

/** The webhook for callbacks can have another serial in each shard. */
export function isSameWebhook(a: WebhookRecord, b: WebhookRecord): boolean {
  return a.id === b.id && a.namespace === b.namespace;
}

type PageQuery = Parameters<ReadAccess["batches"]>[0];
type Page<R> = { found: R[]; next: string };

/**
 * A page of batches or chains, newest first. Its cursor has for each shard the serial below which the next page begins;
 * 0: from the newest, 1: there are no more, because no serial is lower.
 */
export function newestOfAll<R extends BatchRecord | ChainRecord>(
  { after, max }: PageQuery,
  parts: readonly ((query: PageQuery) => Page<R>)[],
): Page<R> {
  const starts = after === "" ? parts.map(() => "0") : after.split(".");
  const pages = parts.map((read, i) =>
    starts[i] === "1" ? { found: [], next: "" } : read({ after: starts[i] === "0" ? "" : starts[i], max }),
  );
  const taken = pages.map(() => 0);
  const found: R[] = [];
  for (;;) {
    let newest = -1;
    let createdMs = Number.NEGATIVE_INFINITY;
    for (const [i, page] of pages.entries()) {
      const one = page.found[taken[i]];
      // What this shard has on its next page may be newer than what the others have on this one.
      const isUnknown = one === undefined && page.next !== "";
      if (isUnknown || found.length === max) return { found, next: cursorOf(pages, taken, starts) };
      if (one === undefined || one.createdMs <= createdMs) continue;
      newest = i;
      createdMs = one.createdMs;
    }
    if (newest === -1) return { found, next: "" };
    found.push(pages[newest].found[taken[newest]++]);
  }
}

function cursorOf(
  pages: readonly Page<{ serial: number }>[],
  taken: readonly number[],
  starts: readonly string[],
): string {
  const next = pages.map(({ found, next }, i) => {
    if (taken[i] === found.length) return next || "1";
    return taken[i] === 0 ? starts[i] : `${found[taken[i] - 1].serial}`;
  });
  return next.every((one) => one === "1") ? "" : next.join(".");
}
