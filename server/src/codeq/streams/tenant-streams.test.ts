import type { ClientHttp2Stream } from "node:http2";
import { Readable } from "node:stream";
import type { MessageSink } from "@corvo/transport";
import { expect, it, vi } from "vitest";
import { forwardResponses } from "./tenant-streams.js";

it("a relayed stream that breaks off does not promise that its messages had no effect", async () => {
  const end = vi.fn();
  await forwardResponses(Readable.from([]) as ClientHttp2Stream, { end } as unknown as MessageSink);
  expect(end.mock.calls).toMatchObject([[{ reason: "UNAVAILABLE", code: "unavailable" }]]);
});
