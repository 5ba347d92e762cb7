import { expect, test } from "vitest";
import { MessageType } from "./contract.js";
import { messageHeaderBytes } from "./layout.js";
import { typeOfFrame } from "./message.js";
import type { ResolvedOptions } from "./options.js";
import { Outbox } from "./outbox.js";
import { PayloadCache } from "./payloads.js";

/** A message without context, snapshot and entries. */
function message(type: MessageType, to: number) {
  const bytes = new Uint8Array(messageHeaderBytes + 4);
  new DataView(bytes.buffer).setUint32(0, type, true);
  return { type, to, bytes } as Parameters<Outbox["send"]>[0][number];
}

test("a follower hears of committed entries with the next message, or after 5 ms", () => {
  const sent: [to: number, type: number][] = [];
  let late: (() => void) | undefined;
  const after = (_ms: number, run: () => void) => {
    late = run;
    return () => {
      late = undefined;
    };
  };
  const options = {
    clock: { after },
    network: { send: (to: number, frame: Uint8Array) => void sent.push([to, typeOfFrame(frame)]) },
  } as unknown as ResolvedOptions;
  const nothing = () => {};
  const outbox = new Outbox(options, new PayloadCache(0), { wanted: nothing, unreachable: nothing, failed: nothing });
  outbox.send([message(MessageType.Append, 2), message(MessageType.Append, 3), message(MessageType.Append, 2)]);
  expect(sent).toEqual([]);
  outbox.send([message(MessageType.Heartbeat, 2)]);
  expect(sent).toEqual([
    [2, MessageType.Append],
    [2, MessageType.Heartbeat],
  ]);
  late?.();
  expect(sent.slice(2)).toEqual([[3, MessageType.Append]]);
  outbox.send([message(MessageType.Append, 3)]);
  outbox.stop();
  expect(late).toBeUndefined();
});
