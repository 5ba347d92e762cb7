// Carries requests for payloads from one of the search index's threads to the main thread, and the payloads back. The
// thread blocks meanwhile, because it is in the middle of a query.

import { MessageChannel, type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import type { Payload, PayloadRequest } from "./payloads.js";

/** The thread's end of a channel. */
export interface PayloadChannel {
  port: MessagePort;
  /** One shared number, which counts the responses. */
  responses: Int32Array;
}

/** Serves a request on the main thread. It must not reject. */
export type PayloadServer = (request: PayloadRequest) => Promise<Payload[]>;

/** All payloads share one buffer, which is transferred instead of being copied. */
interface Response {
  id: number;
  lengths: (number | Exclude<Payload, Uint8Array>)[];
  bytes: Uint8Array<ArrayBuffer>;
}

/** A waiting thread checks this often whether it must give up. */
const waitMs = 20;

/** Opens a channel on the main thread. It closes when the thread that has the other end exits. */
export function openPayloadChannel(serve: PayloadServer): PayloadChannel {
  const { port1, port2 } = new MessageChannel();
  const responses = new Int32Array(new SharedArrayBuffer(4));
  port1.on("message", async ({ id, request }: { id: number; request: PayloadRequest }) => {
    const payloads = await serve(request);
    const parts = payloads.filter((payload) => typeof payload !== "string");
    const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
    let at = 0;
    for (const part of parts) {
      bytes.set(part, at);
      at += part.length;
    }
    const lengths = payloads.map((payload) => (typeof payload === "string" ? payload : payload.length));
    port1.postMessage({ id, lengths, bytes } satisfies Response, [bytes.buffer]);
    Atomics.add(responses, 0, 1);
    Atomics.notify(responses, 0);
  });
  port1.unref();
  return { port: port2, responses };
}

/** Returns the function with which a thread asks for payloads. `checkTime` throws if the thread must stop waiting. */
export function payloadClient({ port, responses }: PayloadChannel, checkTime: () => void) {
  let id = 0;
  return (request: PayloadRequest): Payload[] => {
    port.postMessage({ id: ++id, request });
    for (;;) {
      const responsesBefore = Atomics.load(responses, 0);
      const response = receiveMessageOnPort(port)?.message as Response | undefined;
      if (response?.id === id) return payloadsOf(response);
      // Any other response belongs to a request that was given up.
      if (response === undefined && Atomics.wait(responses, 0, responsesBefore, waitMs) === "timed-out") checkTime();
    }
  };
}

function payloadsOf({ lengths, bytes }: Response): Payload[] {
  let at = 0;
  return lengths.map((length) => (typeof length === "string" ? length : bytes.subarray(at, (at += length))));
}
