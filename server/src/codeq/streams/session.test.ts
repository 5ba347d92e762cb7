// Tests the behaviour that codeQ's producer and worker streams share.

import { EmptySchema } from "@bufbuild/protobuf/wkt";
import { ManualClock } from "@corvo/protocol";
import type { Access, Call, MessageSink } from "@corvo/transport";
import { expect, test } from "vitest";
import type { CodeqCaller } from "../caller.js";
import type { CodeqDeps } from "../deps.js";
import { Session } from "./session.js";

class Greeted extends Session<typeof EmptySchema, typeof EmptySchema> {
  protected readonly access = {} as Access;
  protected hello = async (): Promise<[CodeqCaller, object]> => [{ isOfCorvo: true } as CodeqCaller, {}];
  protected handle = async () => undefined;
  protected waits = () => false;
}

test.each(["during", "after"])(
  "a stream that is reset %s the check of its token is not watched any more",
  async (when) => {
    const reset = new AbortController();
    const { signal } = reset;
    const onAbort = (run: () => void) => (signal.aborted ? run() : signal.addEventListener("abort", run));
    const seen: string[] = [];
    const watch = () => {
      seen.push("watched");
      return () => seen.push("forgotten");
    };
    const deps = { guard: { watch }, namespaces: { catchUp() {} }, clock: new ManualClock() } as unknown as CodeqDeps;
    const out = { send() {}, end() {} } as MessageSink;
    const onHelloReceived = new Greeted(
      deps,
      { onAbort } as Call,
      out,
      async () => undefined,
      EmptySchema,
      EmptySchema,
    ).message(new Uint8Array());
    if (when === "during") reset.abort();
    await onHelloReceived;
    reset.abort();
    expect(seen).toEqual(["watched", "forgotten"]);
  },
);
