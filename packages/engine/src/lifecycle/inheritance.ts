// What a child gets from the running job that adds it, so that it belongs to the same customer. It inherits the priority
// and the group unless it has its own, and its tags are added to its parent's. It also gets a lineage, through which its
// cost counts against its ancestors and their budgets. A job that only names a `parent_id` gets none of this.
// The later jobs of a child's chain inherit the same, but get their tags from the job before them. A replayed child keeps
// its lineage.

import { create } from "@bufbuild/protobuf";
import { putBytes, putInt32, putRaw, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { type Lineage, LineageSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { FlowTag } from "@corvo/gen/corvo/v1/flow_fast.js";
import {
  type ChainReader,
  type ChainStepReader,
  ChainStepTag,
  ChainTag,
  EnqueueRequestReader,
  EnqueueRequestTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { limits, type Refusal, refuse } from "@corvo/protocol";
import { tagWorkOfStep } from "../core/limits.js";
import { liveJobRow } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { encode, noBytes, replaceField } from "../core/tables/bytes.js";
import { mergeTags, type TagField, tagFields } from "../core/tags.js";
import { lineageOf, maxCostOf, setLineage } from "./ancestors.js";

/** A job can add its own successor for ever, so each list of a lineage keeps only this many entries at each end. */
const keptAtEachEnd = 16;
/** No budget has a longer target. */
const targetCharsMax = 512;
/** Merging a tag takes about 4 µs, so the children of one request can inherit only this many in total. */
const inheritedTagsMax = 100_000;
const normalPriority = 2;

/**
 * Gives a new job the encoded lineage of the job that it continues or repeats. `add` adds the job, or may merge it into
 * an existing one, which then keeps its own lineage. `endedMs` is set if the earlier job is from the archive.
 */
export function addWithLineage<T>(s: State, lineage: Uint8Array, add: () => T, endedMs?: number): T {
  const seq = s.lastSeq + s.idStep;
  const result = add();
  const row = lineage.length === 0 ? -1 : liveJobRow(s, seq);
  if (row !== -1) setLineage(s, row, lineage, endedMs);
  return result;
}

/** What one job passes on to the children that it adds in one request. */
export class Inheritance {
  readonly parentId: string;
  private readonly priority: Uint8Array;
  private readonly group: Uint8Array;
  private readonly tagsJson: Uint8Array;
  private readonly tags: Map<string, TagField>;
  private readonly lineage: Lineage;
  private readonly encodedLineage: Uint8Array;
  private readonly namespace: number;
  /** The bytes and tags that the steps of the children's chains have inherited so far. */
  private chainBytes = 0;
  private chainTags = 0;

  constructor(
    private readonly s: State,
    row: number,
  ) {
    const { request } = s.job(row);
    this.parentId = s.jobId(row);
    this.priority = s.jobs.priority(row) === normalPriority ? noBytes : request.priorityBytes.slice();
    this.group = request.flow.groupBytes.slice();
    this.tagsJson = request.tagsJsonBytes.slice();
    this.tags = tagFields(s, this.tagsJson) ?? new Map();
    const { name, namespace } = s.queueOfJob(row);
    const { ancestors, queues, tags } = lineageOf(s, row);
    this.namespace = namespace;
    this.lineage = create(LineageSchema, {
      ancestors: bounded([...ancestors, s.jobs.seq(row)]),
      queues: bounded([...queues, name]),
      tags,
      maxCostNanos: maxCostOf(s, row),
    });
    this.encodedLineage = encode(LineageSchema, this.lineage);
  }

  /** Returns an error if this many children would inherit more than a request may contain. */
  sizeRefusal(children: number, field: string): Refusal | undefined {
    const bytes = this.tagsJson.length + this.encodedLineage.length;
    const max = Math.floor(Math.min(limits.messageBytesMax / bytes, inheritedTagsMax / this.tags.size));
    if (children <= max) return undefined;
    const message = `Each child inherits the job's tags, which are too large for ${children} children at once. Add at most ${max} children at a time, or use fewer or smaller tags.`;
    return refuse("TOO_LARGE", message, { field });
  }

  /** Writes the fields of a child's `EnqueueRequest` with what it inherits, or returns why its tags cannot be merged. */
  putChild(w: Writer, job: Uint8Array): string | undefined {
    const request = new EnqueueRequestReader().read(job);
    const withChain = request.hasChain ? this.inheritInChain(request) : job;
    const child = typeof withChain === "string" ? withChain : this.inherit(withChain);
    if (typeof child === "string") return child;
    putRaw(w, child);
    putText(w, EnqueueRequestTag.parentId, this.parentId);
    return undefined;
  }

  /** Adds what is inherited to the options of a chain's later steps and handlers, which each of its jobs carries along. */
  private inheritInChain({ chain, encoded }: EnqueueRequestReader): Uint8Array | string {
    const w = new Writer(chain.encodedLength + 256);
    // At engine level 1, the jobs of a chain did not pass on their tags.
    const withTags = this.s.level < 2;
    for (const [i, [tag, { encoded: step, optionsBytes: options }]] of stepsIn(chain).entries()) {
      const inherited = i === 0 ? options : this.inherit(options, withTags);
      if (typeof inherited === "string") return `in a step of its chain, ${inherited}`;
      putBytes(w, tag, inherited === options ? step : replaceField(step, ChainStepTag.options, inherited));
      this.chainBytes += inherited.length - options.length;
      if (withTags) this.chainTags += this.tags.size;
      const isTooMuch = this.chainBytes > limits.messageBytesMax || this.chainTags > inheritedTagsMax;
      if (isTooMuch || w.pos > Math.max(limits.chainBytesMax, chain.encodedLength))
        return "each step of its chain inherits options from the parent, which makes the chain too large. Use fewer steps.";
    }
    if (chain.raw) putInt32(w, ChainTag.raw, 1);
    return replaceField(encoded, EnqueueRequestTag.chain, w.view());
  }

  /** Adds the tags, group and priority to an `EnqueueRequest`, or to `JobOptions`, which has the same field numbers. */
  private inherit(job: Uint8Array, withTags = true): Uint8Array | string {
    const { tagsJsonBytes: ownTags, flow, hasPriority } = new EnqueueRequestReader().read(job);
    let child = job;
    if (withTags && this.tags.size > 0) {
      const tags = ownTags.length === 0 ? this.tagsJson : this.withOwnTags(ownTags);
      if (tags === undefined) return "the child's tags are added to its parent's, so they must be a JSON object.";
      if (tags.length > limits.tagsBytesMax)
        return `together with its parent's tags, the child's tags exceed ${limits.tagsBytesMax} bytes. Use smaller tags.`;
      child = replaceField(child, EnqueueRequestTag.tagsJson, tags);
    }
    if (this.group.length > 0 && !flow.hasGroup)
      child = replaceField(child, EnqueueRequestTag.flow, replaceField(flow.encoded, FlowTag.group, this.group));
    if (this.priority.length > 0 && !hasPriority)
      child = replaceField(child, EnqueueRequestTag.priority, this.priority);
    return child;
  }

  private withOwnTags(json: Uint8Array): Uint8Array | undefined {
    const own = tagFields(this.s, json);
    this.s.work.tagWork += this.tags.size * tagWorkOfStep;
    return own && mergeTags(this.tags, own);
  }

  /** Gives a child that has just been added its lineage. */
  adopt(child: number): void {
    const { s, lineage } = this;
    if (s.queueOfJob(child).namespace !== this.namespace) return;
    // All jobs of a chain share one lineage, so it needs the tags that any of them replaces.
    const { request } = s.job(child);
    const laterSteps = stepsIn(request.chain).slice(1);
    const jobs = [request, ...laterSteps.map(([, step]) => step.options)];
    const replaced = jobs.flatMap(({ tagsJsonBytes }) => this.replacedTags(tagsJsonBytes));
    const tags = bounded([...lineage.tags, ...replaced]);
    setLineage(s, child, replaced.length === 0 ? this.encodedLineage : encode(LineageSchema, { ...lineage, tags }));
  }

  /** Returns the parent's tags for which a child has another value, in both forms that a budget's target can have. */
  private replacedTags(json: Uint8Array): string[] {
    if (this.tags.size === 0 || Buffer.compare(json, this.tagsJson) === 0) return [];
    const own = tagFields(this.s, json);
    return [...this.tags]
      .filter(([key, { value }]) => typeof value === "string" && own?.has(key) && own.get(key)!.value !== value)
      .flatMap(([key, { value }]) => [`${key}:${value}`, `${key}=${value}`])
      .filter((target) => target.length <= targetCharsMax);
  }
}

/** Returns the steps and then the handlers of a job's chain, each with the tag of its field in `Chain`. */
function stepsIn(chain: ChainReader) {
  const steps = chain.steps.map((step): [tag: number, step: ChainStepReader] => [ChainTag.steps, step]);
  if (chain.hasOnFailure) steps.push([ChainTag.onFailure, chain.onFailure]);
  if (chain.hasOnExit) steps.push([ChainTag.onExit, chain.onExit]);
  return steps;
}

function bounded<T>(list: T[]): T[] {
  return [...new Set(list)].filter((_, i, all) => i < keptAtEachEnd || i >= all.length - keptAtEachEnd);
}
