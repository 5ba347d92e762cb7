// A Cloudflare Worker that enqueues jobs and waits for them. Its requests share one client, although workerd cancels
// each request's timers and connections when that request ends.
import { connectWeb } from "@corvo/sdk/web";

let onWait;
const client = connectWeb({
  url: "http://localhost",
  fetch(url, init) {
    if (url.endsWith("/AwaitJobs")) onWait?.();
    return fetch(url, init);
  },
});

const routes = {
  // The time limit makes the client ask for the server's features first.
  call: () => client.call("edge", 21, { timeLimitMs: 60_000 }),
  abandon: () => void routes.call(),
  missing: () =>
    connectWeb({ url: "http://localhost" })
      .job("missing")
      .catch(({ reason }) => reason),
  /** Finishes only if this request makes its own call. */
  async wait() {
    const { id } = await client.enqueue("no-worker", 1);
    onWait = () => client.cancel(id);
    return (await client.finished(id)).state;
  },
};

export default {
  fetch: async (request) => new Response(await routes[new URL(request.url).hostname]()),
  async test(_controller, { self }) {
    const get = async (route) => (await self.fetch(`http://${route}`)).text();
    await get("abandon");
    const results = await Promise.all(["call", "call", "missing"].map(get));
    console.log(...results, await get("wait"), await get("wait"));
  },
};
