import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Answer } from "../../../server/test/rest.js";
import type { ClusterNode } from "./nodes.js";

/** Statuses with which a cluster under faults asks for another try. */
const passing: ReadonlySet<number> = new Set([429, 502, 503, 504, 507]);
/** Shorter than some faults, so that a paused node later executes requests that were repeated at another one. */
const firstPatienceMs = 3000;
const pauseMs = 200;

/** A client that repeats each request at random nodes until it knows the outcome. */
export class Caller {
  private readonly running = new Set<{ abort(): void }>();
  isClosed = false;

  constructor(
    private readonly nodes: readonly ClusterNode[],
    private readonly random: () => number,
  ) {}

  /** Rejects if the request is refused for good, unless that has one of the `allowed` reasons. */
  async call(method: string, path: string, body?: object, allowed: readonly string[] = []): Promise<Answer> {
    for (let tries = 1; !this.isClosed; tries++) {
      const { rest } = this.nodes[Math.floor(this.random() * this.nodes.length)];
      const sent = rest.call(method, path, body, { "content-type": "application/json" });
      this.running.add(sent);
      const timer = setTimeout(sent.abort, tries * firstPatienceMs);
      const answer = await sent.catch(() => undefined); // the node is down or silent
      clearTimeout(timer);
      this.running.delete(sent);
      if (answer !== undefined && !passing.has(answer.status)) {
        if (answer.status < 300 || allowed.includes(answer.json?.reason ?? answer.json?.code)) return answer;
        throw new Error(`refused at try ${tries}: ${path} ${JSON.stringify(body)}: ${answer.status} ${answer.text}`);
      }
      await sleep(pauseMs);
    }
    throw new Error(`no response: ${path} ${JSON.stringify(body)}`);
  }

  /** The same for a request that takes effect once because of its request ID. */
  post(path: string, body: object = {}, allowed?: readonly string[]): Promise<Answer> {
    return this.call("POST", path, { ...body, request_id: randomUUID() }, allowed);
  }

  /** Rejects the requests that run, and all later ones. */
  close(): void {
    this.isClosed = true;
    for (const sent of this.running) sent.abort();
  }
}
