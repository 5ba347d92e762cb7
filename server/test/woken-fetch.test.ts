import { expect, test } from "vitest";
import { serve } from "./harness.js";
import { withoutSearch } from "./small-files.js";

test("a fetch that takes another job than the one that woke it wakes the next fetch", async () => {
  const { rpc, advance, whenFetchesWait, stop } = await serve(withoutSearch);
  const ofBoth = rpc.worker.fetch({ queues: ["first", "second"], workerId: "both", leaseDuration: 60 });
  await whenFetchesWait(1);
  const ofSecond = rpc.worker.fetch({ queues: ["second"], workerId: "second", leaseDuration: 60 });
  await whenFetchesWait(2);
  await rpc.worker.enqueueBatch({ jobs: [{ queue: "second" }, { queue: "first" }] });
  expect((await ofBoth).queue).toBe("first");
  await advance(1);
  expect((await ofSecond).queue).toBe("second");
  await stop();
});

test("each end of a throttle wakes a fetch, also if no other one begins to wait meanwhile", async () => {
  const queue = "throttled";
  const { rpc, rest, advance, whenFetchesWait, stop } = await serve(withoutSearch);
  await rest.post(`queues/${queue}/throttle`, { rate: 1, window_ms: 300 });
  const fetches = [..."abc"].map((workerId) => rpc.worker.fetch({ queues: [queue], workerId, leaseDuration: 20 }));
  await whenFetchesWait(3);
  await rpc.worker.enqueueBatch({ jobs: fetches.map(() => ({ queue })) });
  for (let window = 0; window < 2; window++) await advance(301);
  const jobs = await Promise.all(fetches);
  await stop();
  expect(jobs.map((job) => job.queue)).toEqual([queue, queue, queue]);
});
