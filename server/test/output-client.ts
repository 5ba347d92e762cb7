// A worker that writes output and a client that reads it, both over REST.
import { expect } from "vitest";
import type { Rest } from "./rest.js";

export interface Entry {
  seq: number;
  kind: string;
  text?: string;
  state?: string;
}

let queues = 0;

/** Enqueues and fetches a job in a new queue. */
export async function runningJob(rest: Rest) {
  const queue = `output-${++queues}`;
  const id = await rest.add(queue);
  const { fence } = await rest.take(queue, 60);
  let offset = 0;
  return {
    id,
    queue,
    fence,
    path: `jobs/${id}/output`,
    /** Appends entries. A string stands for a `text` entry. */
    async write(given: (string | object)[], to = rest): Promise<void> {
      const entries = given.map((one) => (typeof one === "string" ? { kind: "text", text: one } : one));
      expect((await to.post("output", { chunks: [{ job_id: id, fence, offset, entries }] })).json).toEqual({
        results: [{}],
      });
      offset += entries.length;
    },
    complete: async (to = rest) => expect((await to.post(`ack/${id}`, { fence })).status).toBe(200),
    async token(options = {}, creator = rest): Promise<string> {
      const { json } = await creator.post(`jobs/${id}/tokens`, options);
      expect(json).toHaveProperty("token");
      return json.token;
    },
  };
}

export function entriesIn(stream: string): Entry[] {
  return [...stream.matchAll(/^data: (.*)$/gm)].map(([, data]) => JSON.parse(data));
}

export const lineOf = ({ seq, kind, text, state }: Entry): string => `${seq} ${text ?? state ?? kind}`;

/** Opens a stream with the headers of an `EventSource`. The returned function waits until it closes, and returns its entries. */
export async function follow(url: string, path: string, headers = {}): Promise<() => Promise<string[]>> {
  const response = await fetch(`${url}/api/v1/${path}`, { headers: { accept: "text/event-stream", ...headers } });
  expect([response.status, response.headers.get("content-type")]).toEqual([200, "text/event-stream"]);
  return async () => entriesIn(await response.text()).map(lineOf);
}
