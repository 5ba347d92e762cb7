// Plans an import: which jobs of the file are imported, and in which order. An import gives each job a new ID and no
// history, so it cannot take a job that relies on its recorded steps or on another job.
import { copiedOptions } from "@corvo/engine";
import { type Clock, limits } from "@corvo/protocol";
import { type BudgetPart, outOfBudget, rejected } from "@corvo/transport";
import { type FileValue, invalid, type JsonFields } from "./import-file.js";
import { planBytesMax } from "./shared.js";

/** Estimates how many bytes of memory each kind of object in an import plan uses, not counting its strings. */
const bytesOf = { id: 64, chain: 192, sequenceJob: 256 };
const onExitStep = -1;

const jobFields = new Set([
  ...["encoded_payload", "encoded_checkpoint"],
  ...["id", "state", "queue", "payload", "tags", "checkpoint", "priority", "unique_key", "idempotency_key"],
  ...["attempt", "max_retries", "retry_backoff", "retry_base_delay_ms", "retry_max_delay_ms", "agent"],
  ...copiedOptions.map(({ name }) => name),
  ...["scheduled_at", "expire_at", "started_at", "step_count", "hold_reason", "parent_step", "workflow"],
  ...["parent_id", "batch_id", "chain_id", "chain_step", "chain_config", "unmet_dependencies", "sequence_position"],
  ...["inherits_cost_limit", "stable_key"],
]);
const configFields = new Set(["steps", "on_failure", "on_exit", "depends_on"]);
const flowFields = new Set(["sequence"]);
const sequenceFields = new Set(["key"]);
const finishedStates = ["completed", "dead", "cancelled"];

/** The reasons why a job cannot be imported, as the error gives them. */
export const obstacles = {
  steps: "has steps or signals",
  parentStep: "was started by a step of another job",
  costLimit: "is under a cost limit or a budget of its parent",
  dependency: "has an unmet dependency",
  sequence: "waits for an earlier job of its sequence that is not imported",
};

/** What the import does with a job. A job is `filtered` if the caller has not chosen its state. */
type Outcome = "imported" | "filtered" | "expired" | keyof typeof obstacles;

/** One job in the imported file, whose fields are parsed when they are needed. */
export class FileJob {
  /** The job's state in the file. It defaults to `pending`, because a hand-written file may omit it. */
  readonly state: string;

  private constructor(
    readonly value: FileValue,
    readonly fields: JsonFields,
    /** The fields of the job's `chain_config` object, if it has one. */
    readonly config: JsonFields | undefined,
  ) {
    this.state = fields.string("state") || "pending";
  }

  static async of(value: FileValue): Promise<FileJob> {
    const fields = await value.fields(jobFields);
    return new FileJob(value, fields, await fields.given("chain_config")?.fields(configFields));
  }

  get isFinished(): boolean {
    return finishedStates.includes(this.state);
  }

  get hasStarted(): boolean {
    return this.fields.given("started_at") !== undefined;
  }

  /** The time at which the job expires unless a worker has fetched it, or NaN if it never expires. */
  get expiresMs(): number {
    return this.isFinished || this.hasStarted ? Number.NaN : this.fields.time("expire_at");
  }

  /**
   * Returns a key that identifies the job's sequence (a group of jobs that must run in order), or undefined if the job
   * is not in a sequence.
   */
  async sequence(): Promise<string | undefined> {
    const flow = await this.fields.given("flow")?.fields(flowFields);
    const sequence = await flow?.given("sequence")?.fields(sequenceFields);
    return sequence && JSON.stringify([this.fields.string("queue"), sequence.string("key")]);
  }
}

/** Decides which jobs of a file are imported, and in which order. */
export class ImportPlan {
  /** The IDs that the file lists as completed. */
  private readonly completed = new Set<string>();
  /**
   * Maps each chain's ID in the file to the job that is furthest along in that chain, even if the import skips that
   * job.
   */
  private readonly newest = new Map<string, { step: number; field: string }>();
  /** The jobs that belong to a sequence. Jobs with equal positions keep the order that they have in the file. */
  private readonly inSequences: { value: FileValue; sequence: string; position: number }[] = [];
  private readonly nowMs: number;
  private bytes = 0;

  private constructor(
    private readonly list: FileValue | undefined,
    readonly states: readonly string[],
    readonly clock: Clock,
    private readonly memory: BudgetPart,
  ) {
    this.nowMs = clock.nowMs();
  }

  /**
   * Plans the import of the jobs that were exported in one of `states`, or of all jobs if `states` is empty. The plan's
   * memory use is charged to the budget `memory`, which the caller must release.
   */
  static async of(
    list: FileValue | undefined,
    states: readonly string[],
    clock: Clock,
    memory: BudgetPart,
  ): Promise<ImportPlan> {
    const plan = new ImportPlan(list, states, clock, memory);
    for await (const job of plan.all()) await plan.note(job);
    plan.inSequences.sort((a, b) => a.position - b.position);
    return plan;
  }

  /**
   * Yields every job of the file with its outcome, in the order in which the jobs must be enqueued. The jobs of
   * sequences come last, in the order in which they must run. Other jobs keep the order of the file.
   */
  async *inOrder(): AsyncGenerator<{ job: FileJob; outcome: Outcome }> {
    for await (const job of this.all())
      if ((await job.sequence()) === undefined) yield { job, outcome: await this.outcome(job) };
    const withGap = new Set<string>();
    for (const { value, sequence } of this.inSequences) {
      const job = await FileJob.of(value);
      const outcome = await this.outcome(job);
      yield { job, outcome: outcome === "imported" && withGap.has(sequence) ? "sequence" : outcome };
      if (!job.isFinished && outcome !== "imported" && outcome !== "expired") withGap.add(sequence);
    }
  }

  /**
   * Reports whether to import the remaining steps of a job's chain (a series of jobs that run one after another) along
   * with the job. Returns false if the chain has finished, or if the file also contains a job for a later step.
   */
  continuesChain({ fields, value }: FileJob): boolean {
    const newest = this.newest.get(fields.string("chain_id"));
    return (fields.int32("chain_step") ?? 0) >= 0 && (newest === undefined || newest.field === value.field);
  }

  private async outcome(job: FileJob): Promise<Outcome> {
    const { fields } = job;
    if (this.states.length > 0 && !this.states.includes(job.state)) return "filtered";
    if (fields.string("parent_step") !== "") return "parentStep";
    if (fields.int32("step_count") || fields.given("workflow") !== undefined) return "steps";
    if (job.expiresMs <= this.nowMs) return "expired";
    if (fields.given("inherits_cost_limit") !== undefined) return "costLimit";
    return (await this.hasUnmetDependency(job)) ? "dependency" : "imported";
  }

  /**
   * Our exports list the unmet dependencies of each unfinished job, but Corvo 0.3 does not. Without that list, a
   * dependency counts as met if the job has started, or if the file has the dependency as completed.
   */
  private async hasUnmetDependency(job: FileJob): Promise<boolean> {
    if (job.hasStarted && job.fields.given("unmet_dependencies") === undefined) return false;
    const list = job.fields.given("unmet_dependencies") ?? job.config?.given("depends_on");
    for await (const item of list?.items(limits.itemsMax) ?? []) {
      const id = item.parsed();
      if (typeof id !== "string") throw item.wrong("is not a job ID");
      if (!this.completed.has(id.trim())) return true;
    }
    return false;
  }

  private async *all(): AsyncGenerator<FileJob> {
    for await (const value of this.list?.items() ?? []) yield await FileJob.of(value);
  }

  /** Remembers what the import must know about a job while it handles the others. */
  private async note(job: FileJob): Promise<void> {
    const { fields, value } = job;
    if (fields.string("queue") === "") throw invalid("queue is required for each job", `${value.field}.queue`);
    if (job.state === "completed") {
      this.hold(bytesOf.id + fields.string("id").length, value);
      this.completed.add(fields.string("id"));
    }
    const sequence = await job.sequence();
    if (sequence !== undefined) {
      this.hold(bytesOf.sequenceJob + sequence.length, value);
      this.inSequences.push({ value, sequence, position: fields.number("sequence_position") ?? 0 });
    }
    this.noteStep(job);
  }

  private noteStep({ fields, value, config }: FileJob): void {
    const chain = config?.given("steps") === undefined ? "" : fields.string("chain_id");
    if (chain === "") return;
    const given = fields.int32("chain_step") ?? 0;
    const step = given === onExitStep ? Number.POSITIVE_INFINITY : given;
    if (!this.newest.has(chain)) this.hold(bytesOf.chain + chain.length, value);
    if (step > (this.newest.get(chain)?.step ?? -1)) this.newest.set(chain, { step, field: value.field });
  }

  private hold(bytes: number, { field }: FileValue): void {
    this.bytes += bytes;
    if (this.bytes > planBytesMax) {
      const text =
        "The file has too many completed jobs, chains and sequences to be imported from JSON. Use a full backup (format=archive) instead.";
      throw rejected("TOO_LARGE", text, { field });
    }
    if (!this.memory.set(this.bytes)) throw outOfBudget();
  }
}
