import { MessageChannel } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import { Outbox, post, ToShard } from "./messages.js";
import { Port } from "./port.js";
import { Signals } from "./signals.js";

test("the event loop of a shard has a turn between the calls of two tasks, also if the second one waits already", async () => {
  const [messages, results] = [new MessageChannel(), new MessageChannel()];
  onTestFinished(() => [messages, results].forEach(({ port1 }) => void port1.close()));
  const seen: string[] = [];
  await new Promise<void>((resolve) => {
    const invoke = (name: string): void => {
      if (seen.push(name) === 1) setImmediate(() => seen.push("event loop"));
      else resolve();
    };
    const served = { invoke, command() {}, status: () => undefined, changes() {} };
    void new Port(messages.port2, results.port2, new Signals(), served);
    for (const task of [1, 2])
      post(messages.port1, new Outbox().addValue([ToShard.call, task], [`task ${task}`, []]).take());
  });
  expect(seen).toEqual(["task 1", "event loop", "task 2"]);
});
