// Applies loads on streams. It is a separate process, so that a load that measures latency does not wait for its event loop. Sends a
// message when it is ready, and the number of errors in reply to each load.
import { type StreamLoad, streamLoad } from "./loads.js";

export interface Flood {
  url: string;
  load: StreamLoad;
}

process.on("message", async ({ url, load }: Flood) => {
  const { errors, overloaded } = await streamLoad({ url, headers: {} }, load);
  process.send?.(errors + overloaded);
});
process.on("disconnect", () => process.exit(0));
process.send?.(0);
