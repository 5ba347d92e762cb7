// Applies a client's codecs to the values in its requests and responses. conformance/sdks/CODECS.md describes the envelope.
import type { EnqueueRequest, FetchBatchJob } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Codec, type CodecContext, encodedMark, isEncoded, NoUsableKey } from "./codec.js";
import { CorvoError } from "./errors.js";
import { parseWithBigInts } from "./json.js";

interface Envelope {
  /** The codecs that were applied, in order. */
  codecs: { name: string; key_id?: string }[];
  data: string;
}

/** The job that a value belongs to. */
export interface Owner {
  readonly queue: string;
  readonly tagsJson: string;
  readonly stableKey?: string;
}

/** Names a job by its ID or by one of its keys. */
export type JobName = { jobId?: string; idempotencyKey?: string; queue?: string; uniqueKey?: string };

const valueFields = ["payloadJson", "checkpointJson", "resultJson", "valueJson"] as const;
type Values = { [Field in (typeof valueFields)[number]]?: string };
type NewJob = Partial<Pick<EnqueueRequest, "queue" | "tagsJson" | "requestId">> & Values;
type Callback = { callbackQueue?: string; callbackPayloadJson?: string; callbackOptions?: { tagsJson: string } };

/** A codec may call a store or a vault for each value, so a list has only this many under way. */
const concurrency = 16;
const rememberedJobsMin = 10_000;

export class Coder {
  private readonly codecs: readonly Codec[];
  /** The jobs that were fetched most recently, in two generations, so that a report need not read its job again. */
  private fetched = new Map<string, Owner>();
  private fetchedEarlier = new Map<string, Owner>();

  constructor(
    codec: Codec | readonly Codec[],
    private readonly readJob: (name: JobName) => Promise<Owner>,
  ) {
    this.codecs = [codec].flat();
    if (!this.codecs.every((one) => one?.name && typeof one.encode === "function" && typeof one.decode === "function"))
      throw new TypeError("Invalid codec: pass an object with a name, encode and decode, or a list of such objects.");
  }

  /** Returns the text unchanged if it is empty or already encoded, or if every codec declines. */
  async encode(text: string, { queue, tagsJson }: Owner, seed?: string): Promise<string> {
    if (text === "" || isEncoded(text)) return text;
    const context: CodecContext = { queue, tags: tagsJson ? JSON.parse(tagsJson) : {}, seed: seed || undefined };
    const envelope: Envelope = { codecs: [], data: text };
    for (const codec of this.codecs) {
      try {
        const encoded = await codec.encode(envelope.data, context);
        if (encoded === undefined) continue;
        if (typeof encoded.data !== "string") throw new TypeError("It must return { data: string } or undefined.");
        envelope.codecs.push({ name: codec.name, key_id: encoded.keyId });
        envelope.data = encoded.data;
      } catch (cause) {
        throw failure(`The codec "${codec.name}" could not encode a value for queue "${queue}"`, cause);
      }
    }
    return envelope.codecs.length === 0 ? text : encodedMark + JSON.stringify(envelope);
  }

  /** Returns the JSON text of a value, which may be plain already. */
  async decode(text: string): Promise<string> {
    if (!isEncoded(text)) return text;
    let { codecs, data }: Envelope = JSON.parse(text.slice(1));
    if (!Array.isArray(codecs) || codecs.length === 0) throw failure("A value cannot be decoded", "It names no codec.");
    for (const { name, key_id: keyId } of codecs.toReversed()) {
      try {
        const codec = this.codecs.find((one) => one.name === name);
        if (!codec) throw new Error("This client does not have that codec. Pass it to connect().");
        data = await codec.decode({ data, keyId });
      } catch (cause) {
        throw failure(`The codec "${name}" could not decode a value${keyId ? ` with key "${keyId}"` : ""}`, cause);
      }
    }
    return data;
  }

  /** Encodes all values of a message. A failure leaves the rest for another try. */
  async encodeValues(message: Values, owner: Owner, seed?: string): Promise<void> {
    for (const field of valueFields)
      if (message[field]) message[field] = await this.encode(message[field], owner, seed);
  }

  /** Decodes all values of a message. An object of the SDK also has each value in parsed form, which this fills in. */
  async decodeValues(message: (Values & { undoing?: Values }) | undefined): Promise<void> {
    if (message?.undoing) await this.decodeValues(message.undoing);
    for (const field of valueFields) {
      if (!isEncoded(message?.[field])) continue;
      message[field] = await this.decode(message[field]);
      const parsed = field.slice(0, -"Json".length);
      if (parsed in message) Object.assign(message, { [parsed]: parseWithBigInts(message[field]) });
    }
  }

  /** Encodes new jobs. They inherit the tags of `parent`. */
  encodeJobs(jobs: readonly NewJob[], seed?: string, parent?: Owner): Promise<void> {
    return this.each(jobs, (job, i) => {
      const { queue = "", tagsJson = "", requestId } = job;
      const inherited = parent?.tagsJson && { ...JSON.parse(parent.tagsJson), ...JSON.parse(tagsJson || "{}") };
      const owner = { queue, tagsJson: inherited ? JSON.stringify(inherited) : tagsJson };
      return this.encodeValues(job, owner, requestId || (seed && `${seed}/${i}`));
    });
  }

  async encodeCallback(batch: Callback, seed: string | undefined): Promise<void> {
    const owner = { queue: batch.callbackQueue ?? "", tagsJson: batch.callbackOptions?.tagsJson ?? "" };
    batch.callbackPayloadJson &&= await this.encode(batch.callbackPayloadJson, owner, seed);
  }

  /** Encodes a request about an existing job, with the children that it adds. */
  async encodeFor(job: string | JobName, request: Values & { jobs?: NewJob[] }, seed?: string): Promise<void> {
    if (!request.jobs?.length && !valueFields.some((field) => request[field])) return;
    const name = typeof job === "string" ? { jobId: job } : job;
    const { jobId = "" } = name;
    const owner = this.fetched.get(jobId) ?? this.fetchedEarlier.get(jobId) ?? (await this.readJob(name));
    await this.encodeValues(request, owner, seed);
    // The server derives the stable key of a commit's child from its payload.
    if (request.jobs) await this.encodeJobs(request.jobs, owner.stableKey || jobId, owner);
  }

  async decodeFetched(job: FetchBatchJob): Promise<void> {
    if (this.fetched.size >= rememberedJobsMin) [this.fetchedEarlier, this.fetched] = [this.fetched, new Map()];
    this.fetched.set(job.jobId, { queue: job.queue, tagsJson: job.tagsJson, stableKey: job.stableKey });
    await this.decodeValues(job);
  }

  /** Runs a function for each item, several at once. */
  async each<Item>(items: readonly Item[], run: (item: Item, index: number) => Promise<void>): Promise<void> {
    for (let start = 0; start < items.length; start += concurrency)
      await Promise.all(items.slice(start, start + concurrency).map((item, i) => run(item, start + i)));
  }
}

/** Stands in where a client has no codec. It fails with a clear error for an encoded value. */
export const withoutCodec = new Coder([], async () => ({ queue: "", tagsJson: "" }));

/** Whether the same value may be encoded later, for example when a store is up again. */
export const mayEncodeLater = ({ reason, cause }: CorvoError): boolean =>
  reason === "CODEC_FAILED" && !(cause instanceof NoUsableKey);

function failure(what: string, cause: unknown): CorvoError {
  const message = `${what}: ${cause instanceof Error ? cause.message : cause}`;
  return new CorvoError(message, { code: "failed_precondition", reason: "CODEC_FAILED", cause });
}
