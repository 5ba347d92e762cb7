import { afterEach, expect, it, vi } from "vitest";
import type { News, Place } from "./connection.js";
import type { Wanted } from "./wanted.js";
import type { ToWorker } from "./worker.js";

const connections = vi.hoisted(() => [] as { tell(news: News): void; wanted?: Wanted; isClosed: boolean }[]);
vi.mock("./connection.js", () => ({
  Connection: class {
    wanted?: Wanted;
    isClosed = false;
    constructor(
      _place: Place,
      readonly tell: (news: News) => void,
    ) {
      connections.push(this);
    }
    watch(wanted: Wanted): void {
      this.wanted = wanted;
    }
    close(): void {
      this.isClosed = true;
    }
  },
}));

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

it("pages of two users share neither what they want nor what they are told", async () => {
  vi.useFakeTimers();
  const listeners = new Map<string, (event: unknown) => void>();
  vi.stubGlobal("addEventListener", (type: string, listener: () => void) => listeners.set(type, listener));
  await import("./worker.js");
  const [alice, bob] = ["alice", "bob"].map((who) => {
    const port = { postMessage: vi.fn(), onmessage: (_: { data: ToWorker }) => {} };
    listeners.get("connect")?.({ ports: [port] });
    const wanted = { topics: [], events: false, jobIds: [`job of ${who}`] };
    port.onmessage({ data: { place: { apiUrl: "", headers: {} }, who, wanted } });
    return port;
  });
  vi.advanceTimersByTime(100);
  expect(connections.map(({ wanted }) => wanted?.jobIds)).toEqual([["job of alice"], ["job of bob"]]);
  connections[1].tell({ silent: true, signedOut: false });
  expect([alice, bob].map((port) => port.postMessage.mock.calls.length)).toEqual([0, 1]);
  alice.onmessage({ data: { bye: true } });
  expect(connections.map(({ isClosed }) => isClosed)).toEqual([true, false]);
});
