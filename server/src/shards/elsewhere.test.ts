import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeRetryJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import { Verb } from "@corvo/protocol";
import { internalCommand } from "@corvo/replica";
import { expect, test } from "vitest";
import { Elsewhere } from "./elsewhere.js";

test("a finished job that cannot be read is refused, and its caller gets an answer", async () => {
  const w = new Writer(64);
  encodeRetryJobRequest(w, { jobId: "job_18ea0fd52f904a400000000001" });
  const engine = { hadForeignJobs: true, shardsOfLive: () => [undefined], seqOf: () => 1 };
  const archive = { findEach: () => Promise.reject(new Error("damaged")) };
  const elsewhere = new Elsewhere(engine as never, archive as never);
  const command = internalCommand(Verb.RETRY, w.copy());
  expect(elsewhere.concerns(command)).toBe(true);
  expect(await elsewhere.look(command)).toMatchObject({ reason: "UNAVAILABLE" });
});
