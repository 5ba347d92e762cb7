// The handlers that start the recorded workflows, and that finish them in later versions. Never change the steps of an
// existing handler, because the recordings of earlier releases have them.
import { connect, outcome, Worker } from "@corvo/sdk";
import { adminPassword } from "./recordings.js";

export const hourMs = 3_600_000;
/** A text that is large enough to be stored as a value in the archive. */
export const large = "The quick brown crow. ".repeat(100);

/**
 * Runs a worker until `work` has ended. Returns the steps whose functions ran, such as `order/charge`, in sorted order.
 * With `hasOutage`, no parcel can be sent.
 */
export async function withWorker(
  url: string,
  work: () => Promise<void>,
  { hasOutage = false } = {},
): Promise<string[]> {
  const client = connect({ url, apiKey: adminPassword });
  const worker = new Worker(client, { shutdownSignals: false, onEvent() {} });
  const ran: string[] = [];
  const effect =
    <T>(name: string, result?: T) =>
    () => {
      ran.push(name);
      return result;
    };

  worker.handle("order", async (_payload, job) => {
    const receipt = await job.step("charge", effect("order/charge", large));
    await job.sleep("cooling-off", hourMs);
    const early = await job.waitFor("early");
    await job.step("ship", effect("order/ship"));
    return { receipt: receipt?.length, early };
  });
  worker.handle("invoice", async (_payload, job) => {
    await job.step("send", effect("invoice/send"));
    return await job.waitFor("paid");
  });
  worker.handle("article", async (_payload, job) => {
    const draft = await job.step("draft", effect("article/draft", "On crows"));
    await job.approval("review", "Publish?");
    await job.step("publish", effect("article/publish"));
    return draft;
  });
  worker.handle("report", (_payload, job) => job.callAll("parts", "part", ["quick", "slow"]));
  worker.handle("part", async (speed, job) => {
    await job.step("measure", (step) => {
      step.usage({ costUsd: 0.25 });
      ran.push(`part/measure-${speed}`);
    });
    if (speed === "slow") await job.sleep("rest", hourMs);
    return speed;
  });
  worker.handle("trip", async (_payload, job) => {
    await job.call("hotel", "hotel", {});
    await job.sleep("wait-for-flights", hourMs);
    outcome.discard({ cause: new Error("no flights") });
  });
  worker.handle("hotel", (_payload, job) =>
    job.step("book", effect("hotel/book", "room 7"), { undo: { job: "unbook", payload: large } }),
  );
  worker.handle("unbook", (payload, job) => {
    ran.push(`unbook/${job.undoing?.result}/${payload === large}`);
  });
  worker.handle("rental", async (_payload, job) => {
    await job.step("reserve", effect("rental/reserve", large), { undo: { job: "refund", payload: {} } });
    await job.waitFor("pick-up");
  });
  worker.handle("refund", async (_payload, job) => {
    await job.step("pay", effect("refund/pay"));
    await job.sleep("settlement", hourMs);
    await job.step("notify", effect("refund/notify"));
  });
  worker.handle("parcel", async (_payload, job) => {
    await job.step("charge", effect("parcel/charge"), { undo: { job: "refund", payload: {} } });
    // A stack trace would put the paths of this machine into the recording.
    await job.call("delivery", "delivery", {}).catch((error) => Promise.reject(Object.assign(error, { stack: "" })));
  });
  worker.handle("delivery", async (_payload, job) => {
    function send(): void {
      if (hasOutage) throw new Error("the carrier is down");
      ran.push("delivery/send");
    }
    await job.step("send", send, { maxAttempts: 1, irreversible: true });
  });
  worker.handle("reminder", async (_payload, job) => {
    await job.step("send", effect("reminder/send"));
    await job.sleep("pause", hourMs);
  });

  const running = worker.run();
  try {
    await work();
  } finally {
    worker.stop();
    await running;
    client.close();
  }
  return ran.sort();
}
