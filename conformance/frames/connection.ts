import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Rng } from "../../packages/simulator/src/random.js";

/** Actions of a client on one connection. */
export type Step =
  /** Sends one segment. */
  | { write: Buffer }
  | { waitMs: number }
  /** Ends the request side, resets the connection, or stops reading. */
  | { action: "end" | "reset" | "stop reading" };

/** Splits bytes into segments in a random way, and ends the connection in a random way. */
export function steps(rng: Rng, parts: Buffer[]): Step[] {
  const all: Step[] = [];
  const how = rng.weighted({ together: 3, apart: 3, anywhere: 2, bytewise: 1 });
  let segments = parts;
  if (how === "together") segments = [Buffer.concat(parts)];
  if (how === "anywhere" || how === "bytewise") {
    const bytes = Buffer.concat(parts);
    segments = [];
    for (let at = 0; at < bytes.length;) {
      const size = how === "bytewise" && at < 300 ? 1 : 1 + rng.below(bytes.length);
      segments.push(bytes.subarray(at, (at += size)));
    }
  }
  if (rng.oneIn(6)) segments = segments.slice(0, 1 + rng.below(segments.length));
  if (rng.oneIn(12)) all.push({ action: "stop reading" });
  for (const write of segments) {
    all.push({ write });
    if (rng.oneIn(4)) all.push({ waitMs: rng.below(4) });
  }
  all.push({ waitMs: rng.pick([0, 0, 1, 5, 20]) });
  // Node never closes a socket that is reset after it ended.
  if (rng.oneIn(3)) all.push({ action: "end" }, { waitMs: rng.below(5) });
  else if (rng.oneIn(2)) all.push({ action: "reset" });
  return all;
}

/** Runs the steps on a new connection. Resolves when it is closed. False: the server does not accept connections. */
export async function play(port: number, program: readonly Step[]): Promise<boolean> {
  const socket = connect({ port, host: "127.0.0.1", noDelay: true, allowHalfOpen: true });
  const closed = new Promise<void>((resolve) => socket.once("close", resolve));
  socket.on("error", () => {});
  const connected = await new Promise<boolean>((resolve) =>
    socket.once("connect", () => resolve(true)).once("close", () => resolve(false)),
  );
  if (!connected) return false;
  socket.resume();
  for (const step of program) {
    if (socket.destroyed) break;
    if ("write" in step) {
      if (socket.writable) socket.write(step.write);
      await new Promise((resolve) => setImmediate(resolve));
    } else if ("waitMs" in step) await sleep(step.waitMs);
    else if (step.action === "end") socket.end();
    else if (step.action === "stop reading") socket.pause();
    else socket.resetAndDestroy();
  }
  socket.destroy();
  await closed;
  return true;
}

/** Resolves when the server has accepted all earlier connections, which it does in order, or has exited. */
export function accepted(port: number): Promise<void> {
  const socket = connect({ port, host: "127.0.0.1" }).on("error", () => {});
  socket.resume().write("GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n");
  return new Promise((resolve) => socket.once("close", () => resolve()));
}
