// Tests sending a snapshot to a follower, including its progress and the check for disk space.

import { PassThrough } from "node:stream";
import { ManualClock } from "@corvo/protocol";
import { TlsLinks } from "@corvo/raft";
import type { OpenedReplica } from "@corvo/replica";
import { expect, test, vi } from "vitest";
import type { Log } from "../util/log.js";
import { type PeerHandler, PeerHttp } from "./peer-http.js";
import { SnapshotTransfers } from "./snapshot-transfer.js";

const log = { info() {}, warn() {} } as unknown as Log;
const clock = new ManualClock();
const miB = 1024 * 1024;
const diskWith = (segments: number[]) => ({
  archive: {
    segments: () => segments,
    segmentBytes: (number: number) => (segments.includes(number) ? 500 * miB : 0),
    storedBytes: () => 500 * miB,
    erasedBytes: () => 0,
  },
  freeBytes: async () => 1000 * miB,
});
const disk = diskWith([]);

test("a member that has taken a copy starts again with it, also if the leader's connection has ended", async () => {
  const links = new TlsLinks({ credentials: { keys: [new Uint8Array(32)] } });
  const [leader, node] = [new PeerHttp(links, clock), new PeerHttp(links, clock)]; // The second one serves.
  const listener = await links.listen("127.0.0.1:0", () => ({ bytes() {}, closed() {} }));
  let ended = Promise.resolve();
  const http = {
    on: (path: string, handle: PeerHandler) =>
      node.on(path, (stream, ...rest) => {
        ended = new Promise((resolve) => stream.once("close", resolve));
        handle(stream, ...rest);
      }),
  } as PeerHttp;
  const takeSnapshot = async (): Promise<boolean> => {
    await leader.close();
    await ended;
    return true;
  };
  const copies = new SnapshotTransfers(http, { takeSnapshot } as unknown as OpenedReplica, log, disk, clock);
  const replaced = new Promise<void>((resolve) => copies.accept(() => {}, resolve));
  const head = { ":method": "POST", ":path": "/peer/copy" };
  leader.request(listener.address, head, { endStream: false }).on("error", () => {});
  await replaced;
  expect(copies.receiving).toBe(true);
  await node.close();
  await listener.close();
});

test("without room on its disk, a member says how much it needs, goes on, and takes the copy when there is room", async () => {
  let serve: PeerHandler = () => {};
  const http = { on: (_: string, handle: PeerHandler) => (serve = handle) } as unknown as PeerHttp;
  let free = 100 * miB;
  let asked = 0;
  const takeSnapshot = async (): Promise<boolean> => ++asked > 0;
  const copies = new SnapshotTransfers(
    http,
    { takeSnapshot } as unknown as OpenedReplica,
    log,
    {
      ...disk,
      freeBytes: async () => free,
    },
    clock,
  );
  const replaced = new Promise<void>((resolve) => copies.accept(() => {}, resolve));
  const ask = (): Promise<unknown> =>
    new Promise((resolve) => {
      const stream = Object.assign(new PassThrough(), { setTimeout() {}, respond: resolve });
      stream.once("finish", () => stream.destroy());
      const sizes = { "corvo-snapshot-bytes": String(30 * miB), "corvo-archive-bytes": String(40 * miB) };
      serve(stream as never, sizes, []);
    });
  expect(await ask()).toEqual({ ":status": 507 });
  expect(copies.noRoom).toBe(
    "there is not enough disk space for the leader's data: 134 MiB are needed, 100 MiB are free",
  );
  expect([copies.receiving, asked]).toEqual([false, 0]);
  free = 134 * miB;
  void ask();
  await replaced;
  expect([copies.noRoom, asked]).toEqual([undefined, 1]);
});

test("a copy does not wait for a round trip after each small window, and its progress is known", async () => {
  const links = new TlsLinks({ credentials: { keys: [new Uint8Array(32)] } });
  const [leader, node] = [new PeerHttp(links, clock), new PeerHttp(links, clock)];
  const listener = await links.listen("127.0.0.1:0", () => ({ bytes() {}, closed() {} }));
  const allSent = Promise.withResolvers<void>();
  async function* chunks() {
    for (let i = 0; i < 32; i++) yield new Uint8Array(miB / 4);
    allSent.resolve();
  }
  const copiedMiB: number[] = [];
  const takeSnapshot: OpenedReplica["takeSnapshot"] = async (receive) => {
    const { transfer } = (await receive({ segment: 1, offset: 0 }))!;
    await allSent.promise; // The sender gets no more window until this side reads.
    for await (const _ of transfer.chunks) copiedMiB.push(Math.floor(receiver.progress!.copiedBytes / miB));
    return true;
  };
  const opened = {
    takeSnapshot,
    offerSnapshot: () => ({ meta: { index: 1, term: 1, conf: new Uint8Array() }, records: [], chunks: chunks() }),
    replica: { engine: { archiveEnd: { segment: 1, offset: 0 } } },
    snapshotter: { latest: { bytes: 9 * miB } },
    raft: { reportSnapshot() {} },
  } as unknown as OpenedReplica;
  const [sender, receiver] = [leader, node].map((http) => new SnapshotTransfers(http, opened, log, disk, clock));
  receiver.accept(
    () => {},
    () => {},
  );
  await sender.send({ to: 2, index: 1, frame: () => new Uint8Array() }, listener.address);
  expect([sender.sent, copiedMiB.at(-1), receiver.progress?.totalBytes]).toEqual([1, 8, 9 * miB]);
  await Promise.all([leader.close(), node.close(), listener.close()]);
});

test("a returning node needs room for all newer records, even if its archive is as large as the leader's", async () => {
  const links = new TlsLinks({ credentials: { keys: [new Uint8Array(32)] } });
  const [leader, node] = [new PeerHttp(links, clock), new PeerHttp(links, clock)];
  const listener = await links.listen("127.0.0.1:0", () => ({ bytes() {}, closed() {} }));
  const opened = {
    replica: { engine: { archiveEnd: { segment: 4, offset: 400 * miB } } },
    snapshotter: {},
    raft: { reportSnapshot() {} },
  } as unknown as OpenedReplica;
  const sender = new SnapshotTransfers(leader, opened, log, diskWith([3, 4, 5, 6]), clock);
  const receiver = new SnapshotTransfers(node, opened, log, diskWith([1, 2, 3, 4]), clock);
  receiver.accept(
    () => {},
    () => {},
  );
  await sender.send({ to: 2, index: 1, frame: () => new Uint8Array() }, listener.address);
  await Promise.all([leader.close(), node.close(), listener.close()]);
  expect(receiver.noRoom).toEqual(expect.stringContaining("1164 MiB are needed, 1000 MiB are free"));
});

test("a snapshot that the follower no longer needs counts as delivered, so that Raft does not send it again", async () => {
  const links = new TlsLinks({ credentials: { keys: [new Uint8Array(32)] } });
  const [leader, node] = [new PeerHttp(links, clock), new PeerHttp(links, clock)];
  const listener = await links.listen("127.0.0.1:0", () => ({ bytes() {}, closed() {} }));
  const reportSnapshot = vi.fn();
  const takeSnapshot: OpenedReplica["takeSnapshot"] = async (receive) => {
    for await (const _chunk of (await receive({ segment: 1, offset: 0 }))!.transfer.chunks);
    return false;
  };
  const opened = {
    takeSnapshot,
    offerSnapshot: () => ({ meta: { index: 1, term: 1, conf: new Uint8Array() }, records: [], chunks: [] }),
    replica: { engine: { archiveEnd: { segment: 1, offset: 0 } } },
    snapshotter: {},
    raft: { reportSnapshot },
  } as unknown as OpenedReplica;
  const [sender, receiver] = [leader, node].map((http) => new SnapshotTransfers(http, opened, log, disk, clock));
  receiver.accept(
    () => {},
    () => {},
  );
  await sender.send({ to: 2, index: 1, frame: () => new Uint8Array() }, listener.address);
  await Promise.all([leader.close(), node.close(), listener.close()]);
  expect([sender.sent, reportSnapshot.mock.calls]).toEqual([0, [[2, true]]]);
});
