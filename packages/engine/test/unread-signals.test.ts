// The room for unread signals, which is separate from that of the steps and shared fairly between names.
import { SignalJobRequestSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { limits, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { encode } from "../src/core/tables/bytes.js";
import { Transcript } from "./transcript.js";

function runningJob() {
  const transcript = new Transcript();
  const { bench } = transcript;
  transcript.run("enqueue queue=q\nfetch queue=q");
  const jobId = transcript.names.jobId("A");
  /** Sends a signal until it is rejected, and returns how many were accepted. */
  const flood = (name: string, valueJson = "1", fromToken = false): number => {
    const body = encode(SignalJobRequestSchema, { jobId, name, valueJson, fromToken });
    let sent = 0;
    while (sent <= limits.unreadSignalsMax && bench.apply({ verb: Verb.SIGNAL, body }).refusal === undefined) sent++;
    return sent;
  };
  return { flood, run: (line: string) => transcript.run(line).split(" -> ")[1] };
}

test("large unread signals leave room for steps and for other names, and deleting them frees their room", () => {
  const { flood, run } = runningJob();
  const large = JSON.stringify("x".repeat(2_000_000));
  expect(["a", "b", "c", "d", "e"].map((name) => flood(name, large))).toEqual([17, 8, 4, 2, 1]);
  expect(run("signal A name=paid")).toBe("job_id=A");
  const steps = ["x", "y", "z"].map((name) => `run:${name}:${large}`);
  expect(run(`write A ${steps.join(" ")}`).slice(0, 40)).toMatch(/^ok/);
  expect(run("delete-signals A name=a")).toBe("deleted=17");
  expect(flood("a", large)).toBe(9);
});

test("a flood of one name does not keep out another name, not even from a job token", () => {
  const { flood, run } = runningJob();
  expect(flood("chat")).toBe(1000);
  expect(run("signal A name=chat")).toMatch(/QUOTA_EXCEEDED.*1000 of that name/);
  expect(flood("paid", "1", true)).toBe(limits.tokenSignalsOfNameMax);
});
