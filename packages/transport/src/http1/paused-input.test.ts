import { once } from "node:events";
import { Socket } from "node:net";
import { expect, it } from "vitest";
import { pushJoined } from "./paused-input.js";

/** A paused socket that has got these chunks, and those that its reader gets. */
function pausedWith(...given: string[]): { socket: Socket; read: string[] } {
  const socket = new Socket({ allowHalfOpen: true });
  const read: string[] = [];
  socket.push = pushJoined;
  socket.on("data", (chunk) => read.push(String(chunk))).pause();
  for (const text of given) expect(socket.push(Buffer.from(text))).toBe(false);
  return { socket, read };
}

it("what arrives during a pause becomes one chunk, after what was put back", async () => {
  const { socket, read } = pausedWith("b", "c", "d");
  socket.unshift(Buffer.from("a"));
  socket.resume();
  await expect.poll(() => read).toEqual(["a", "bcd"]);
});

it("neither later input nor the end overtakes it", async () => {
  const { socket, read } = pausedWith("a", "b");
  socket.resume().push(Buffer.from("c"));
  socket.pause().push(Buffer.from("d"));
  socket.push(null);
  await once(socket.resume(), "end");
  expect(read.join("")).toBe("abcd");
});
