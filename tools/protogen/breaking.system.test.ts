import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  type DescriptorProto,
  FieldDescriptorProto_Type,
  type FileDescriptorSet,
  FileDescriptorSetSchema,
} from "@bufbuild/protobuf/wkt";
import { afterAll, beforeAll, expect, test } from "vitest";
import { withoutAcceptedBreaks } from "./accepted-breaks.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const baseline = "proto/baseline/corvo-v0.3.binpb";
const temporary = mkdtempSync(join(tmpdir(), "corvo-breaking-"));
afterAll(() => rmSync(temporary, { recursive: true }));

function buf(...args: string[]) {
  const { status, stdout, stderr } = spawnSync(join(root, "node_modules/.bin/buf"), args, {
    cwd: root,
    encoding: "utf8",
  });
  return { status, output: stdout + stderr };
}

const v03 = fromBinary(FileDescriptorSetSchema, readFileSync(join(root, baseline)));
const replaced = "LifecycleEnqueueItem";
const workerOf = (image: FileDescriptorSet) =>
  image.file.find((file) => file.name === "corvo/v1/worker.proto")?.messageType as DescriptorProto[];

const current = join(temporary, "current.binpb");
beforeAll(() => expect(buf("build", "proto", "--exclude-source-info", "-o", current).status).toBe(0));

/** The current protos, modified in memory. Returns the result of buf. */
function complaints(change: (messages: DescriptorProto[]) => void, against = baseline): string {
  const path = join(temporary, "changed.binpb");
  const image = fromBinary(FileDescriptorSetSchema, readFileSync(current));
  change(workerOf(image));
  writeFileSync(path, toBinary(FileDescriptorSetSchema, image));
  return withoutAcceptedBreaks(buf("breaking", path, "--against", against).output);
}

test("the protos as they are break no client of v0.3", () => {
  expect(complaints(() => {})).toBe("");
});

test("giving any field of v0.3 another number fails", () => {
  const kept = workerOf(v03).filter(({ name }) => name !== replaced);
  const fields = kept.flatMap((message) =>
    message.field.map((field) => ({ message: message.name, field: field.name })),
  );
  expect(fields).toHaveLength(101);
  const said = complaints((messages) => {
    for (const old of kept) {
      for (const { name } of old.field) {
        const field = messages.find((message) => message.name === old.name)?.field.find((one) => one.name === name);
        if (field === undefined) throw new Error(`${old.name}.${name} is gone`);
        field.number += 50_000;
      }
    }
  });
  for (const { message, field } of fields)
    expect(said).toMatch(new RegExp(`field "\\d+" with name "${field}" on message "${message}" was deleted`));
});

test("only EnqueueRequest can replace the item of a frame, because it had the same fields", () => {
  const fieldsOf = (message: string) => workerOf(v03).find(({ name }) => name === message)!.field;
  expect(fieldsOf(replaced)).toEqual(fieldsOf("EnqueueRequest"));
  const said = complaints((messages) => {
    const frame = messages.find(({ name }) => name === "LifecycleStreamRequest")!;
    frame.field.find(({ name }) => name === "enqueues")!.typeName = ".corvo.v1.JobOptions";
  });
  expect(said).toContain('"enqueues" on message "LifecycleStreamRequest" changed type');
});

test("another name or type of a field fails", () => {
  const jobId = (messages: DescriptorProto[]) =>
    (messages.find((message) => message.name === "AckRequest") as DescriptorProto).field[0];
  const named = complaints((messages) => {
    jobId(messages).name = "id";
  });
  expect(named).toContain('Field "1" on message "AckRequest" changed name from "job_id" to "id"');
  const typed = complaints((messages) => {
    jobId(messages).type = FieldDescriptorProto_Type.BYTES;
  });
  expect(typed).toContain('Field "1" with name "job_id" on message "AckRequest" changed type from "string" to "bytes"');
});

test("a field that v0.3 did not have is guarded by the image of the newest release", () => {
  const change = (messages: DescriptorProto[]) => {
    const { field } = messages.find((message) => message.name === "AckRequest") as DescriptorProto;
    for (const one of field) if (one.name === "fence") one.number += 50_000;
  };
  expect(complaints(change)).toBe("");
  expect(complaints(change, "proto/baseline/released.binpb")).toMatch(/"fence" on message "AckRequest" was deleted/);
});

test("the image of the newest release guards the internal messages too", () => {
  const image = fromBinary(FileDescriptorSetSchema, readFileSync(current));
  image.file.find(({ name }) => name === "corvo/internal/v1/log.proto")!.messageType[0].field[0].number += 50_000;
  const path = join(temporary, "internal.binpb");
  writeFileSync(path, toBinary(FileDescriptorSetSchema, image));
  expect(buf("breaking", path, "--against", "proto/baseline/released.binpb").output).toMatch(/log\.proto.*was deleted/);
});
