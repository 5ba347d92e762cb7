import { createClient } from "@connectrpc/connect";
import { createConnectTransport, Http2SessionManager } from "@connectrpc/connect-node";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";

/** Makes one ordinary call after another while `abuse` runs, and one afterwards. Rejects if any of them fails. */
export async function besides(url: string, abuse: () => Promise<void>): Promise<void> {
  const sessionManager = new Http2SessionManager(url);
  const client = createClient(
    WorkerService,
    createConnectTransport({ baseUrl: url, httpVersion: "2", sessionManager }),
  );
  const call = () => client.enqueue({ queue: "healthy" });
  await call();
  let isOver = false;
  const calling = async (): Promise<void> => {
    while (!isOver) await call();
    await call();
  };
  await Promise.all([calling(), abuse().finally(() => (isOver = true))]).finally(() => sessionManager.abort());
}

/** Waits for a state that has no event. */
export async function until(holds: () => boolean): Promise<void> {
  while (!holds()) await new Promise((resolve) => setTimeout(resolve, 2));
}
