const texts = {
  expired: "expired, and left out",
  duplicate: "left out, because another job holds the unique key",
  held: "held, and now pending without approval",
  attempts: "earlier attempts and their errors are not counted",
  agent: "iterations and cost of the agent are counted from the start",
  idempotency: "idempotency_key is left out, so a repeated enqueue with it adds another job",
  batch: "no longer in a batch, whose callback does not follow",
  chainStep: "no chain_step, so the chain goes on with its second step",
  chainOver: "added without its chain, which goes on behind a later job or has ended",
  parent: "the parent is not imported, so parent_id is its old ID",
  dependency:
    "waits for a job that is not imported, by its old ID, and does not run unless this server completes that job",
  noId: "a dependency that is not a job ID is left out",
  incomplete: "jobs that followed others during the export may be missing",
  queue: "pause, concurrency and throttle of the queue are not imported",
};

/** What an import did not take over as it is in the file. */
export class ImportWarnings {
  private readonly found = new Map<keyof typeof texts, { first: string; more: number }>();

  /** `field`: the place in the file. */
  add(kind: keyof typeof texts, field: string): void {
    const known = this.found.get(kind);
    if (known === undefined) this.found.set(kind, { first: field, more: 0 });
    else known.more++;
  }

  sentences(): string[] {
    return [...this.found].map(
      ([kind, { first, more }]) => `${first}${more > 0 ? ` and ${more} more` : ""}: ${texts[kind]}`,
    );
  }
}
