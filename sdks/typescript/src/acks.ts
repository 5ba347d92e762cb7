import { setImmediate } from "node:timers"; // a test may have replaced the global one
import { create } from "@bufbuild/protobuf";
import { type AckBatchItem, AckOutcome, UsageReportSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { AckWords } from "./agent.js";
import { ChangeSignal } from "./change-signal.js";
import type { CorvoClient } from "./client.js";
import type { Delivery } from "./delivery.js";
import { CorvoError, isAboutContent, toCorvoError } from "./errors.js";
import { type Frame, type FrameAnswer, FrameStream } from "./frames.js";
import { newRequestId } from "./requests.js";
import { jitteredMs, pause } from "./retry.js";

/** Acknowledgements of one frame: what gathers at 20,000 a second while one frame is on its way, several times over. */
const itemsPerFrame = 2_000;
/** Result text of one frame in UTF-16 units; in UTF-8 at most three times as many bytes, below a message's 16 MiB. */
const frameTextMax = 4 * 1024 * 1024;

function textLength({ resultJson, checkpointJson }: AckWords): number {
  return resultJson.length + checkpointJson.length;
}

interface PendingAck {
  delivery: Delivery;
  words: AckWords;
}

/** All fields are written out, because spreading them and `create` took a tenth of a worker's time. */
function itemOf({ delivery: { job }, words }: PendingAck): AckBatchItem {
  return {
    $typeName: "corvo.v1.AckBatchItem",
    jobId: job.id,
    fence: job.fence,
    resultJson: words.resultJson,
    checkpointJson: words.checkpointJson,
    agentStatus: words.agentStatus,
    holdReason: words.holdReason,
    usage: words.usage && create(UsageReportSchema, words.usage),
    workerId: "",
    attempt: 0,
    stepStatus: "",
    artifacts: [],
  };
}

export interface AckListener {
  acked(delivery: Delivery): void;
  /** `outcome`: NOT_FOUND, NOT_ACTIVE or STALE_FENCE: another worker has the job, or it has ended. UNSPECIFIED: an old server, which does not say. */
  refused(delivery: Delivery, outcome: string): void;
  /** The result itself is not acceptable, for example too large. */
  invalid(delivery: Delivery, error: string): void;
  trouble(error: CorvoError, retryInMs: number): void;
}

/**
 * Tells the server what is finished, as much as there is at a time, over a stream of its own. When the answer got lost, the same
 * frame is sent again, also to another server: its id makes it count once.
 */
export class AckSender {
  private readonly stream: FrameStream;
  private readonly bell = new ChangeSignal();
  private readonly stopped = new AbortController();
  private pending: PendingAck[] = [];
  /** Of all results that are not acknowledged. */
  textLength = 0;

  constructor(
    private readonly client: CorvoClient,
    private readonly workerId: string,
    private readonly listener: AckListener,
  ) {
    this.stream = new FrameStream(client.rpc.worker);
  }

  add(delivery: Delivery, words: AckWords): void {
    this.textLength += textLength(words);
    this.pending.push({ delivery, words });
    this.bell.notify();
  }

  /** Sends until `end`. Never rejects. */
  async run(): Promise<void> {
    const { signal } = this.stopped;
    for (;;) {
      if (this.pending.length === 0) await this.bell.wait(signal);
      if (signal.aborted) return;
      // What else finishes in this turn of the event loop goes along.
      await new Promise<void>((resolve) => setImmediate(resolve));
      await this.send(this.take());
    }
  }

  /** A batch that is refused as a whole is halved until the wrong result is alone, so that only its job fails. */
  private async send(batch: readonly PendingAck[]): Promise<void> {
    const answer = await this.answered({
      workerId: this.workerId,
      acks: batch.map(itemOf),
      retryId: newRequestId(),
    });
    if (answer === undefined) return;
    if (!(answer instanceof CorvoError)) return this.settle(batch, answer);
    if (batch.length <= 1)
      return this.settle(batch, { jobs: [], outcomes: [AckOutcome.REFUSED], error: answer.message });
    const half = batch.length >> 1;
    await this.send(batch.slice(0, half));
    await this.send(batch.slice(half));
  }

  /** Sends a frame until it is answered, or refused for its content. Undefined: `end` was called. */
  private async answered(frame: Frame): Promise<FrameAnswer | CorvoError | undefined> {
    const { signal } = this.stopped;
    for (let failures = 0; !signal.aborted; ) {
      try {
        const answer = await this.stream.exchange(frame);
        if (answer.error === "" || answer.outcomes.length === frame.acks?.length) return answer;
        // A server that could not take the frame has outcomes only for what is wrong in it, or none.
        throw new CorvoError(answer.error, { code: "resource_exhausted", reason: "OVERLOADED" });
      } catch (thrown) {
        if (signal.aborted) return undefined;
        const error = toCorvoError(thrown);
        if (isAboutContent(error)) return error;
        const retryInMs = Math.max(error.retryAfterMs ?? 0, jitteredMs(failures++, this.client.backoff));
        this.listener.trouble(error, retryInMs);
        await pause(retryInMs, signal);
      }
    }
    return undefined;
  }

  /** Breaks off; what is not acknowledged is left to its lease. */
  end(): void {
    this.stopped.abort();
    this.stream.end();
  }

  private take(): PendingAck[] {
    let count = 0;
    for (let length = 0; count < this.pending.length && count < itemsPerFrame; count++) {
      length += textLength(this.pending[count].words);
      if (count > 0 && length > frameTextMax) break;
    }
    return this.pending.splice(0, count);
  }

  private settle(batch: readonly PendingAck[], { outcomes, error }: FrameAnswer): void {
    for (const [i, { delivery, words }] of batch.entries()) {
      this.textLength -= textLength(words);
      const outcome = outcomes[i] ?? AckOutcome.UNSPECIFIED;
      if (outcome === AckOutcome.ACKED || outcome === AckOutcome.CONTINUED || outcome === AckOutcome.HELD)
        this.listener.acked(delivery);
      else if (outcome === AckOutcome.REFUSED || outcome === AckOutcome.BUDGET_EXCEEDED)
        this.listener.invalid(delivery, error || `the server refused the result: ${AckOutcome[outcome]}`);
      else this.listener.refused(delivery, AckOutcome[outcome]);
    }
  }
}
