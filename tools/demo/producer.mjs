// Sends the deliveries of the demo until each one is acknowledged.
import { Agent, request } from "node:http";

const producers = 32;
const attemptsMax = 600;

export class Producer {
  /** Job ID of each acknowledged delivery. */
  ids = [];
  /** When each delivery was acknowledged, in Unix milliseconds. */
  ackedMs = [];
  acknowledged = 0;
  #urls;
  #agent = new Agent({ keepAlive: true, maxSockets: producers });
  #over = new AbortController();

  constructor(urls) {
    this.#urls = urls;
  }

  /** Sends the deliveries with these numbers to this path, taking `all` in turn. Resolves when the last one is acknowledged. */
  async send(all, numbers, path) {
    let sent = 0;
    const produce = async (_, node) => {
      const server = { node }; // stays the same until it fails
      while (sent < numbers.length) {
        const i = numbers[sent++];
        this.ids[i] = await this.#deliver(server, all[i % all.length], i, path);
        if (this.ackedMs[i] === undefined) this.acknowledged++;
        this.ackedMs[i] = Date.now();
      }
    };
    await Promise.all(Array.from({ length: producers }, produce));
  }

  stop() {
    this.#over.abort();
    this.#agent.destroy();
  }

  /** The idempotency key makes all attempts the same request. After a failure, the next one goes to another node. */
  async #deliver(server, { event, body }, number, path) {
    for (let attempt = 0; ; attempt++) {
      const url = this.#urls[server.node % this.#urls.length];
      try {
        const answer = await this.#post(`${url}${path}?tags=event:${event}`, body, `delivery-${number}`);
        if (answer.status === 200 || answer.status === 201) return JSON.parse(answer.body).job_id;
        if (answer.status < 429 || attempt > attemptsMax)
          throw Object.assign(new Error(`delivery refused: ${answer.status} ${answer.body}`), { final: true });
      } catch (cause) {
        if (cause.final || attempt > attemptsMax || this.#over.signal.aborted) throw cause;
      }
      server.node++;
      const pauseMs = Math.random() * Math.min(500, 20 * 2 ** Math.min(attempt, 10));
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }

  #post(url, body, key) {
    const headers = {
      "content-type": "application/json",
      "content-length": Buffer.byteLength(body),
      "idempotency-key": key,
    };
    return new Promise((resolve, reject) => {
      const call = request(url, { method: "POST", agent: this.#agent, timeout: 15_000, headers }, (res) => {
        let text = "";
        res.setEncoding("utf8");
        res.on("data", (chunk) => {
          text += chunk;
        });
        res.on("end", () => resolve({ status: res.statusCode, body: text }));
        res.on("error", reject);
      });
      call.on("timeout", () => call.destroy(new Error("timed out")));
      call.on("error", reject);
      call.end(body);
    });
  }
}
