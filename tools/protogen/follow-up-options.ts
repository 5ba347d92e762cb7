// Writes the fields of `JobOptions` in worker.proto, by copying those of `EnqueueRequest` that have `for_follow_ups`.
// Protobuf cannot declare one message as a subset of another, and the copy gives every later generator the exact type.
// The argument is the directory to write to. The patterns rely on the layout that `buf format` enforces.

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

const path = "proto/corvo/v1/worker.proto";
const notice = "  // `npm run generate` copies these fields from `EnqueueRequest`. Do not edit them here.\n\n";
const fieldWithComment = /(?:^ {2}\/\/.*\n)+[\s\S]*?;\n/gm;

const bodyOf = (message: string) => new RegExp(`(?<=^message ${message} \\{\\n)[\\s\\S]*?(?=^\\})`, "m");

/** An export has the options of a chain step as they were stored, when any word may have been accepted. */
function withAnyWordInImport(field: string): string {
  return field.includes("any_in_import") ? field : field.replace(/^( +)words: /m, "$1any_in_import: true\n$&");
}

const source = readFileSync(path, "utf8");
const fields = source.match(bodyOf("EnqueueRequest"))![0].match(fieldWithComment)!;
const copies = fields.filter((field) => field.includes("for_follow_ups: true")).map(withAnyWordInImport);

const target = join(process.argv[2], path);
mkdirSync(dirname(target), { recursive: true });
writeFileSync(
  target,
  source.replace(bodyOf("JobOptions"), () => notice + copies.join("")),
);
