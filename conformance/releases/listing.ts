// Lists what decides the bytes that this build stores and sends to other nodes. Each line has a subject, a colon, and
// items without spaces. formats.test.ts compares the listings of the releases with each other and with this one.
import { createHash } from "node:crypto";
import { readdirSync } from "node:fs";
import { type DescEnum, type DescFile, type DescMessage, getOption } from "@bufbuild/protobuf";
import { commandTable } from "@corvo/gen/corvo/commands.js";
import { command as commandOption, field as fieldOption } from "@corvo/gen/corvo/options/v1/options_pb.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandFlags, EntryWriter, engineLevel, requestHash, Verb } from "@corvo/protocol";
import { formats } from "@corvo/protocol/formats";
import { BackupEncoder, endOfParts, openStorage, readWholeFile, SimulatedDisk } from "@corvo/storage";
import { schemas } from "../../packages/cli/src/outbox/table.js";
import { headerFields } from "../../packages/engine/src/core/snapshot/format.js";
import { features } from "../../packages/engine/src/features/index.js";
import { registry } from "../../packages/engine/src/reads.js";
import { encodeFrame } from "../../packages/raft/src/message.js";
import { kinds } from "../../packages/storage/src/format/segment.js";
import * as level from "../../packages/storage/src/log/level-records.js";
import { encodeItems } from "../../server/src/cluster/snapshot-format.js";

type Line = [subject: string, items: readonly unknown[]];

export async function listFormats(): Promise<string> {
  const lines: Line[] = [
    ["versions", pairs({ engineLevel, ...formats })],
    ...engineLines(),
    ...(await messageLines()),
    ...(await byteLines()),
  ];
  return lines.map(([subject, items]) => `${subject}: ${items.join(" ")}\n`).join("");
}

const pairs = (object: object): string[] => Object.entries(object).map(([name, value]) => `${name}=${value}`);
const numbered = (prefix: string, names: readonly string[] = []): string[] =>
  names.map((name, position) => `${prefix}${position}=${name}`);

function engineLines(): Line[] {
  const tables = registry.tables.toSorted((a, b) => a.kind - b.kind);
  const flagsOf = (feature: object): number[] => (feature as { jobFlags?: number[] }).jobFlags ?? [];
  return [
    ["verbs", pairs(Verb).filter((pair) => !/^\d/.test(pair))],
    ["command flags", pairs(commandFlags)],
    ["snapshot header", numbered("", headerFields)],
    ["job flags of features", features.flatMap(flagsOf).map(Math.log2)],
    ["parking counters", registry.parkingCounters.map(({ mask }) => mask)],
    ["paged tables", [...registry.pagedTables.keys()]],
    ...tables.map(({ kind, spec }): Line => {
      const { numbers, integers, flags, value } = spec as { value?: DescMessage } & Record<string, string[]> &
        typeof spec;
      const columns = [...numbered("number", numbers), ...numbered("integer", integers), ...numbered("flag", flags)];
      return [`table ${kind}`, [`owner=${spec.owner}`, ...(value ? [`value=${value.typeName}`] : []), ...columns]];
    }),
  ];
}

/** Lists the internal messages, the public requests that the log stores, and everything that they contain. */
async function messageLines(): Promise<Line[]> {
  const types = new Set<DescMessage | DescEnum>(commandTable.flatMap(({ method }) => method?.input ?? []));
  for (const { spec } of registry.tables) if ("value" in spec) types.add(spec.value as DescMessage);
  // Nodes ignore unknown fields of the handshake, so `buf breaking` is enough for peer.proto.
  for (const name of readdirSync(new URL("../../gen/ts/src/corvo/internal/v1", import.meta.url)))
    if (name.endsWith("_pb.ts") && name !== "peer_pb.ts") {
      const exported = Object.values<DescFile>(await import(`@corvo/gen/corvo/internal/v1/${name.slice(0, -3)}.js`));
      const { messages, enums } = exported.find(({ kind }) => kind === "file")!;
      for (const type of [...messages, ...enums]) types.add(type);
    }
  const lines: Line[] = [];
  for (const type of types) {
    if (type.kind === "enum") {
      lines.push([type.typeName, type.values.map(({ number, name }) => `${number}=${name}`)]);
      continue;
    }
    lines.push([type.typeName, type.fields.map(({ number, name, proto }) => `${number}=${name}/${proto.type}`)]);
    for (const field of type.fields) {
      const inner = field.message ?? field.enum;
      if (inner?.typeName.startsWith("corvo.")) types.add(inner);
    }
  }
  return lines.sort(([a], [b]) => (a < b ? -1 : 1));
}

const digest = (...parts: (Uint8Array | string)[]): string[] => [
  parts
    .reduce((hash, part) => hash.update(part), createHash("sha256"))
    .digest("hex")
    .slice(0, 16),
];

/** Gives fixed input to each encoder outside the engine. The golden logs do the same for snapshots and archive records. */
async function byteLines(): Promise<Line[]> {
  const bytes = Buffer.from("some bytes");
  const request = Uint8Array.from([0x0a, 0x04, ...Buffer.from("mail")]);
  const writer = new EntryWriter().start(1000, 1);
  const hash = requestHash(EnqueueRequestSchema, request);
  writer.add({ verb: 1, flags: 1, namespace: "a", principal: "b", queueScope: "c", requestHash: hash, body: request });
  const entry = { index: 1, term: 1, type: 0, data: writer.finish(2000, 3, 4) };
  const hardState = { term: 1, vote: 1, commit: 1 };
  const item = { place: { segment: 1, offset: 0 }, seq: 1, bytes, isValue: true };
  const lost = { skipTo: { segment: 1, offset: 99 }, lost: { seq: 2, isValue: false } };

  const disk = new SimulatedDisk({ random: () => 0 });
  const random = { fill: (salt: Uint8Array) => salt.fill(7) };
  const storage = await openStorage({ disk, random, segmentBytes: 16_384, archiveReserveBytes: 0 });
  await storage.log.append({ entries: [entry], hardState });
  await storage.archive.rewindTo(item.place);
  for (const segment of [1, 2, 3]) storage.archive.append({ segment, offset: 0 }, segment, bytes, segment === 1);
  await storage.archive.sync();
  await storage.archive.dropSegments([2]);
  const snapshot = await storage.snapshots.create({ index: 1, term: 1, conf: bytes });
  await snapshot.write(bytes);
  await snapshot.finish();
  await storage.close();
  const files: Line[] = [];
  for (const folder of ["", "log/", "snapshots/", "snapshots/archive/"])
    for (const name of await disk.list(folder.slice(0, -1))) {
      if (["log", "snapshots", "archive"].includes(name)) continue;
      const content = (await readWholeFile(disk, folder + name))!;
      // The identity names this build's version, so only its fields are listed.
      const fields = () => Object.keys(JSON.parse(Buffer.from(content).toString().split("\n")[0]));
      files.push([`storage ${folder}${name}`, name === "identity" ? fields() : digest(content)]);
    }

  const { clusterId, salt } = storage.identity;
  const meta = { clusterId, index: 1, term: 1, createdMs: 1, archiveEnd: lost.skipTo, serverVersion: "0" };
  const backup = new BackupEncoder(meta, salt);
  const start = [...backup.begin(), backup.chunk(bytes), backup.record(item) ?? "", backup.record(lost) ?? ""];
  const seed = level.levelSeed(storage.identity);
  const levelMeta = level.metaPut({ ...level.emptyMeta, hardState }, seed) as { key: Buffer; value: Buffer };
  const copied: Uint8Array[] = [];
  for await (const part of encodeItems(stream([item, lost]))) copied.push(part);
  return [
    ["logEntry bytes", digest(entry.data)],
    ["storage record kinds", pairs(kinds)],
    ...files,
    ["storage level store", digest(level.entryKey(1), level.encodeEntry(entry, seed), levelMeta.key, levelMeta.value)],
    ["storage backup file", digest(...start, ...backup.end(), endOfParts([1, 2]))],
    ["peerProtocol Raft frame", digest(encodeFrame(bytes, [bytes]))],
    ["peerProtocol archive items", digest(...copied)],
    ["outbox table", Object.values(schemas).flatMap((sql) => digest(sql.replace(/--.*|\s/g, "")))],
  ];
}

async function* stream<T>(value: T): AsyncGenerator<T> {
  yield value;
}

/**
 * Returns what has changed between two listings without the version that would allow it. A new engine level allows
 * additions. A subject that starts with the name of a format may change freely with that format's version.
 */
export function unversionedChanges(older: string, newer: string): string[] {
  const [before, after] = [itemsOf(older), itemsOf(newer)];
  const version = (listing: string, name: string): number => Number(RegExp(` ${name}=(\\d+)`).exec(listing)?.[1]);
  const hasRisen = (name: string): boolean => version(newer, name) > version(older, name);
  const isFree = (item: string): boolean => hasRisen(/^versions: (\w+)/.exec(item)?.[1] ?? item.split(" ")[0]);
  const removed = [...before].filter((item) => !after.has(item) && !isFree(item));
  const added = [...after].filter((item) => !before.has(item) && !isFree(item) && !hasRisen("engineLevel"));
  return [...removed.map((item) => `removed ${item}`), ...added.map((item) => `added ${item}`)];
}

/** Returns the commands, and the fields of older commands, that a listing lacks and that name no engine level. */
export function additionsWithoutLevel(listing: string): string[] {
  const known = itemsOf(listing);
  const found: string[] = [];
  const messages = new Set<DescMessage>();
  for (const { verb, method } of commandTable) {
    if (known.has(`verbs: ${Verb[verb]}=${verb}`)) messages.add(method.input);
    else if (getOption(method, commandOption).engineLevel === 0) found.push(`${method.parent.typeName}.${method.name}`);
  }
  for (const { typeName, fields } of messages)
    for (const field of fields) {
      if (!known.has(`${typeName}: ${field.number}=${field.name}/${field.proto.type}`)) {
        if (getOption(field, fieldOption).engineLevel === 0) found.push(`${typeName}.${field.name}`);
      } else if (field.message?.typeName.startsWith("corvo.")) messages.add(field.message);
    }
  return found;
}

function itemsOf(listing: string): Set<string> {
  // `EnqueueRequest` has replaced this message of 0.5.0, so it must keep all of that message's fields.
  const lines = listing.replace("corvo.v1.LifecycleEnqueueItem:", "corvo.v1.EnqueueRequest:").trim().split("\n");
  return new Set(
    lines.flatMap((line) => {
      const [subject, items = ""] = line.split(": ");
      return items.split(" ").flatMap((item) => (item === "" ? [] : `${subject}: ${item}`));
    }),
  );
}
