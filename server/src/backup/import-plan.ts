// Plans an import: which jobs of the file are imported, in which order, and how their relations to each other are
// restored.
import { fromJson, type JsonValue } from "@bufbuild/protobuf";
import { copiedOptions } from "@corvo/engine";
import { type ExportedWorkflow, ExportedWorkflowSchema } from "@corvo/gen/corvo/internal/v1/export_pb.js";
import { type ExportedLineage, ExportedLineageSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { type Clock, limits } from "@corvo/protocol";
import { type BudgetPart, outOfBudget, rejected, type Turn } from "@corvo/transport";
import { type FileValue, invalid, type JsonFields } from "./import-file.js";
import { childrenOf, findOmissions, type Omission, type Ties } from "./import-workflows.js";
import { planBytesMax } from "./shared.js";

/** Estimates how many bytes of memory each kind of object in an import plan uses, not counting its strings. */
const bytesOf = { job: 320, name: 64, chain: 192, sequence: 176, ties: 400 };
const onExitStep = -1;
/**
 * The size limit, in bytes, for a job's `lineage` field, which lists the job's ancestors. The longest valid value fits,
 * even if every character is escaped in the JSON.
 */
const lineageBytesMax = 160 * 1024;
/**
 * The size limit for an exported job that has a workflow, in bytes. The job and its workflow must fit into one enqueue
 * command.
 */
const workflowJobBytesMax = limits.messageBytesMax - 64 * 1024;

const jobFields = new Set([
  ...["id", "state", "queue", "payload", "tags", "checkpoint", "priority", "unique_key", "idempotency_key"],
  ...["attempt", "max_retries", "retry_backoff", "retry_base_delay_ms", "retry_max_delay_ms", "agent"],
  ...copiedOptions.map(({ name }) => name),
  ...["scheduled_at", "expire_at", "started_at", "step_count", "hold_reason", "lineage", "parent_step", "workflow"],
  ...["cancelling", "shares_cost_limit"],
  ...["parent_id", "batch_id", "chain_id", "chain_step", "chain_config", "unmet_dependencies", "sequence_position"],
]);
const configFields = new Set(["steps", "on_failure", "on_exit", "depends_on"]);
const flowFields = new Set(["sequence"]);
const sequenceFields = new Set(["key"]);
const finishedStates = ["completed", "dead", "cancelled"];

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

  lineage(): ExportedLineage | undefined {
    const value = this.fields.given("lineage");
    if (value === undefined) return undefined;
    const json = value.parsed(lineageBytesMax) as JsonValue;
    try {
      return fromJson(ExportedLineageSchema, json);
    } catch {
      throw value.wrong("is invalid. Leave it as it was exported, or remove it");
    }
  }

  workflow(): ExportedWorkflow | undefined {
    const value = this.fields.given("workflow");
    if (value === undefined) return undefined;
    const json = value.parsed(workflowJobBytesMax) as JsonValue;
    try {
      return fromJson(ExportedWorkflowSchema, json);
    } catch {
      throw value.wrong("is invalid, or comes from a newer server. Leave it as it was exported");
    }
  }

  /** Whether the job is held only because its workflow has asked a question and is waiting for the answer. */
  get awaitsAnswer(): boolean {
    const { fields } = this;
    return this.state === "held" && fields.given("workflow") !== undefined && fields.given("hold_reason") === undefined;
  }

  dependencies(): Promise<string[]> {
    return idsIn(this.config?.given("depends_on"));
  }

  /**
   * Returns the IDs of the dependencies that the job was still waiting for when it was exported, or undefined if the
   * file does not say.
   */
  async unmetDependencies(): Promise<Set<string> | undefined> {
    const list = this.fields.given("unmet_dependencies");
    return list === undefined && !this.hasStarted ? undefined : new Set(await idsIn(list));
  }
}

async function idsIn(list: FileValue | undefined): Promise<string[]> {
  const ids: string[] = [];
  for await (const item of list?.items(limits.itemsMax) ?? []) {
    const id = item.parsed();
    if (typeof id !== "string") throw item.wrong("is not a job ID");
    ids.push(id.trim());
  }
  return ids;
}

/**
 * What the import plan tracks for a job that is related to other jobs, for example as a parent, as a dependency, or as
 * part of a sequence that must run in order.
 */
interface Related {
  readonly value: FileValue;
  readonly names: readonly string[];
  /**
   * Determines when the job is enqueued. The import enqueues all jobs of level 0 first, then level 1, and so on. A job
   * has a higher level than the jobs that it refers to, because it needs their new IDs. -1 means not yet computed.
   */
  level: number;
  newId?: string;
  /**
   * The job's position in its sequence. It is 0 for a finished job, or if the file gives no position. Jobs with equal
   * positions keep the order that they have in the file.
   */
  position?: number;
  sequence?: Sequence;
}

/**
 * A group of jobs that must run in order. The import enqueues jobs in numbered passes (`level`), so a job must never be
 * in an earlier pass than the job before it in the group.
 */
interface Sequence {
  readonly jobs: Related[];
  /**
   * The first `planned` entries of `jobs` have already been assigned a `level`, which determines when they are
   * enqueued.
   */
  planned: number;
}

/**
 * Returns the job whose `level` (its rank in the import order) must be computed next. That is `one` itself, unless
 * `one` belongs to an ordered sequence of jobs. In that case it is the sequence's first job that has no level yet.
 */
const nextToPlan = (one: Related): Related => one.sequence?.jobs[one.sequence.planned] ?? one;

const byPosition = (a: Related, b: Related): number => (a.position ?? 0) - (b.position ?? 0);

/** Decides which jobs of a file are imported and in which order, and maps their old IDs to the new ones. */
export class ImportPlan {
  /** The jobs that are related to other jobs, keyed by their location in the file, such as `jobs[7]`. */
  private readonly related = new Map<string, Related>();
  /**
   * The jobs that other jobs refer to, keyed by their ID in the file. A job that is not being imported maps to
   * `"completed"` if the file lists it as completed, and to `"absent"` otherwise.
   */
  private readonly named = new Map<string, Related | "completed" | "absent">();
  /**
   * Maps each chain's ID in the file to the job that is furthest along in that chain, even if the import skips that
   * job.
   */
  private readonly newest = new Map<string, { step: number; field: string }>();
  private readonly sequences = new Map<string, Sequence>();
  /**
   * The jobs that are skipped because they need another job that is not imported, keyed by their location in the file.
   */
  private omissions = new Map<string, Omission>();
  /**
   * The jobs that were planned but not enqueued, because they turned out to be duplicates of existing jobs, or belong
   * to the workflow of such a duplicate.
   */
  private readonly notAdded = new Set<Related>();
  private readonly nowMs: number;
  private hasWorkflows = false;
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
    turn: Turn,
  ): Promise<ImportPlan> {
    const plan = new ImportPlan(list, [...new Set(states)], clock, memory);
    for await (const job of plan.all()) if (plan.outcome(job) === "imported") await plan.noteRelations(job);
    if (plan.named.size + plan.newest.size > 0) {
      for await (const job of plan.all()) {
        plan.noteIfNamed(job);
        if (plan.newest.has(job.fields.string("chain_id"))) plan.noteStep(job);
      }
    }
    for (const { jobs } of plan.sequences.values()) {
      await turn.end();
      jobs.sort(byPosition);
    }
    for (const one of plan.related.values()) while (one.level === -1) await plan.findLevel(nextToPlan(one), turn);
    await plan.findOmissions();
    return plan;
  }

  outcome(job: FileJob): "imported" | "skipped" | "expired" | "steps" | "tooLarge" | "cancelling" | Omission {
    const { fields, value } = job;
    const { states } = this;
    // A job that has asked a person a question and is waiting for the answer has the state `held`. It is also imported
    // if the user selects `scheduled` jobs, because it is merely suspended and, unlike other held jobs, needs no
    // operator's approval.
    if (states.length > 0 && !states.includes(job.state) && !(job.awaitsAnswer && states.includes("scheduled")))
      return "skipped";
    const isChild = fields.string("parent_step") !== "";
    const hasWorkflow = fields.given("workflow") !== undefined;
    // Skip a job that is part of a workflow if the file lacks the record of its completed steps. Without that record,
    // the imported job would repeat work that has already taken effect. A job is part of a workflow if it has run steps
    // itself, or if a step of its parent started it.
    if ((isChild || fields.int32("step_count")) && !hasWorkflow) return "steps";
    // A workflow that is being cancelled is skipped. The imported job would not know about the cancellation, and would
    // continue its work instead of undoing it.
    if (hasWorkflow && fields.given("cancelling") !== undefined) return "cancelling";
    if (hasWorkflow && value.bytes > workflowJobBytesMax) return "tooLarge";
    // An expired job is skipped, unless a parent's step started it. Such a child is imported and then expires, so that
    // its parent is told about the failure.
    if (job.expiresMs <= this.nowMs && !isChild) return "expired";
    return this.omissions.get(value.field) ?? "imported";
  }

  /**
   * Finds the jobs that must be skipped because they need another job that is not being imported, and stores them in
   * `omissions`.
   */
  private async findOmissions(): Promise<void> {
    if (this.related.size === 0 && !this.hasWorkflows) return;
    const jobs: Ties[] = [];
    let isNeeded = this.hasWorkflows;
    for await (const job of this.all()) isNeeded ||= !job.isFinished && this.outcome(job) !== "imported";
    if (!isNeeded) return;
    for await (const job of this.all()) {
      const ties = await this.tiesOf(job);
      if (ties !== undefined) jobs.push(ties);
    }
    const levelOf = ({ field }: Ties): number => this.related.get(field)?.level ?? 0;
    this.omissions = findOmissions(jobs, (child, parent) => levelOf(child) > levelOf(parent));
    for (const [id, one] of this.named)
      if (typeof one !== "string" && this.omissions.has(one.value.field)) this.named.set(id, "absent");
  }

  private async tiesOf(job: FileJob): Promise<Ties | undefined> {
    const { fields, value } = job;
    const outcome = this.outcome(job);
    if (job.isFinished || outcome === "expired") return undefined;
    const id = fields.string("id");
    const sequence = await job.sequence();
    const workflow = value.bytes > workflowJobBytesMax ? undefined : job.workflow();
    if (!sequence && !workflow && !this.related.has(value.field) && !this.named.has(id)) return undefined;
    const children = childrenOf(workflow);
    const dependencies = [...((await job.unmetDependencies()) ?? (await job.dependencies()))];
    const texts = [sequence ?? "", ...dependencies, ...(children?.keys() ?? [])];
    this.hold(bytesOf.ties + texts.reduce((sum, text) => sum + bytesOf.name + text.length, 0), value);
    return {
      field: value.field,
      id,
      parentId: fields.string("parent_id"),
      parentStep: workflow?.parentStep ?? "",
      isDetached: workflow?.detached ?? false,
      children,
      dependencies,
      sequence,
      position: fields.number("sequence_position") ?? 0,
      fate: outcome === "imported" ? "imported" : outcome === "skipped" ? "filtered" : "unfit",
    };
  }

  /**
   * Reports whether a job must be skipped because it was created by a workflow step of a parent job that was not
   * imported. If so, it also marks the job as not imported, so that the job's own children are skipped too.
   */
  lostParent(job: FileJob): boolean {
    const parent = this.named.get(job.fields.string("parent_id"));
    if (typeof parent !== "object" || !this.notAdded.has(parent) || job.fields.string("parent_step") === "")
      return false;
    this.wasNotAdded(job.value.field);
    return true;
  }

  wasNotAdded(field: string): void {
    const one = this.related.get(field);
    if (one !== undefined) this.notAdded.add(one);
  }

  /**
   * Yields every job of the file in the order in which it must be enqueued. Jobs are sorted by `level`, which puts a
   * job after its parent and its dependencies. Within a level, the jobs of a sequence keep the order in which they must
   * run, and other jobs keep the order of the file.
   */
  async *inOrder(): AsyncGenerator<{ job: FileJob; level: number }> {
    const isLater = (one: Related | undefined) => one !== undefined && (one.level > 0 || one.position !== undefined);
    for await (const job of this.all()) if (!isLater(this.related.get(job.value.field))) yield { job, level: 0 };
    const later = [...this.related.values()].filter(isLater).sort((a, b) => a.level - b.level || byPosition(a, b));
    for (const { value, level } of later) yield { job: await FileJob.of(value), level };
  }

  added(field: string, newId: string): void {
    const one = this.related.get(field);
    if (one !== undefined) one.newId = newId;
  }

  /**
   * Looks up a job that `job` refers to, such as a dependency, by its ID in the file. The result is one of these:
   * - An object, if the other job is imported before `job`. Its `newId` is set once that job has been enqueued.
   * - `later`, if the other job cannot be enqueued before `job`.
   * - `completed` or `absent`, if the other job is not imported.
   */
  find(job: FileJob, id: string): { readonly newId?: string } | "completed" | "absent" | "later" {
    const other = this.named.get(id) ?? "absent";
    return typeof other === "string" || other.level < this.levelOf(job) ? other : "later";
  }

  /**
   * Reports whether to import the remaining steps of a job's chain (a series of jobs that run one after another) along
   * with the job. Returns false if the chain has finished, or if the file also contains a job for a later step.
   */
  continuesChain({ fields, value }: FileJob): boolean {
    const newest = this.newest.get(fields.string("chain_id"));
    return (fields.int32("chain_step") ?? 0) >= 0 && (newest === undefined || newest.field === value.field);
  }

  private async *all(): AsyncGenerator<FileJob> {
    for await (const value of this.list?.items() ?? []) yield await FileJob.of(value);
  }

  private levelOf({ value }: FileJob): number {
    return this.related.get(value.field)?.level ?? 0;
  }

  private async noteRelations(job: FileJob): Promise<void> {
    const { fields, value } = job;
    if (fields.string("queue") === "") throw invalid("queue is required for each job", `${value.field}.queue`);
    this.hasWorkflows ||= fields.given("workflow") !== undefined;
    const ancestors = job.lineage()?.ancestors ?? [];
    const names = [fields.string("parent_id"), ...ancestors, ...(await job.dependencies())].filter((id) => id !== "");
    for (const id of names) {
      this.hold(bytesOf.name + id.length, value);
      this.named.set(id, "absent");
    }
    const sequence = await job.sequence();
    if (sequence !== undefined) this.noteSequence(job, sequence, this.relate(value, names, -1));
    else if (names.length > 0) this.relate(value, names, -1);
    this.noteStep(job);
  }

  private noteSequence({ fields, value }: FileJob, sequence: string, one: Related): void {
    one.position = fields.number("sequence_position") ?? 0;
    one.sequence = this.sequences.get(sequence);
    if (one.sequence !== undefined) return void one.sequence.jobs.push(one);
    this.hold(bytesOf.sequence + sequence.length, value);
    this.sequences.set(sequence, (one.sequence = { jobs: [one], planned: 0 }));
  }

  private noteStep({ fields, value, config }: FileJob): void {
    const chain = config?.given("steps") === undefined ? "" : fields.string("chain_id");
    if (chain === "") return;
    const given = fields.int32("chain_step") ?? 0;
    const step = given === onExitStep ? Number.POSITIVE_INFINITY : given;
    if (!this.newest.has(chain)) this.hold(bytesOf.chain + chain.length, value);
    if (step > (this.newest.get(chain)?.step ?? -1)) this.newest.set(chain, { step, field: value.field });
  }

  private relate(value: FileValue, names: readonly string[], level: number): Related {
    this.hold(bytesOf.job, value);
    // `slice` saves memory, because the copied array has no unused capacity.
    const one = { value, names: names.slice(), level };
    this.related.set(value.field, one);
    return one;
  }

  private hold(bytes: number, { field }: FileValue): void {
    this.bytes += bytes;
    if (this.bytes > planBytesMax) {
      const text =
        "The jobs have too many parents, dependencies, chains and sequences to be imported from JSON. Use a full backup (format=archive) instead.";
      throw rejected("TOO_LARGE", text, { field });
    }
    if (!this.memory.set(this.bytes)) throw outOfBudget();
  }

  private noteIfNamed(job: FileJob): void {
    const { value } = job;
    const id = job.fields.string("id");
    if (this.named.get(id) !== "absent") return;
    if (this.outcome(job) === "imported")
      this.named.set(id, this.related.get(value.field) ?? this.relate(value, [], 0));
    else if (job.state === "completed") this.named.set(id, "completed");
  }

  /**
   * Computes the `level` of a job and of the jobs that it depends on. The import enqueues level 0 first, then level 1,
   * and so on. A dependency that would create a cycle is ignored. The search uses an explicit stack, because a long
   * chain of dependencies would overflow the call stack.
   */
  private async findLevel(first: Related, turn: Turn): Promise<void> {
    const path: { one: Related; next: number; level: number }[] = [];
    const onPath = new Set<Related>();
    const visit = (one: Related): void => {
      // Jobs are enqueued in ascending order of `level`. A job in an ordered sequence starts at the same level as the
      // job before it. It needs no higher level, because it does not refer to that job's new ID.
      path.push({ one, next: 0, level: one.sequence?.jobs[one.sequence.planned - 1]?.level ?? 0 });
      onPath.add(one);
    };
    visit(first);
    for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
      await turn.end();
      const { one } = top;
      if (top.next === one.names.length) {
        one.level = top.level;
        if (one.sequence !== undefined) one.sequence.planned++;
        onPath.delete(one);
        path.pop();
        continue;
      }
      const other = this.named.get(one.names[top.next])!;
      if (typeof other === "string") top.next++;
      else if (other.level !== -1) {
        top.level = Math.max(top.level, other.level + 1);
        top.next++;
      } else if (onPath.has(nextToPlan(other))) top.next++;
      else visit(nextToPlan(other));
    }
  }
}
