// Checks proto/: `node tools/lint-proto.mjs`. Style and comments (buf lint), layout (buf format), and compatibility
// with clients of Corvo v0.3 and of the newest release (buf breaking against the images in proto/baseline).
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { withoutAcceptedBreaks } from "./protogen/accepted-breaks.ts";
import { releasedApi } from "./release-steps.mjs";

const root = fileURLToPath(new URL("..", import.meta.url));
const buf = fileURLToPath(new URL("../node_modules/.bin/buf", import.meta.url));

const checks = [
  { args: ["lint"], help: "the rules are in buf.yaml" },
  { args: ["format", "proto", "-d", "--exit-code"], help: "run `npx buf format proto -w`" },
  {
    args: ["breaking", "proto", "--against", "proto/baseline/corvo-v0.3.binpb"],
    help: "clients of Corvo v0.3 would break; take a new field number instead",
  },
  {
    args: ["breaking", "proto", "--against", releasedApi],
    help: "clients, nodes or stored data of the newest release would break; add a new field or method instead",
  },
];

let failed = false;
for (const { args, help } of checks) {
  const { status, stdout, stderr, error } = spawnSync(buf, args, { cwd: root, encoding: "utf8" });
  if (error === undefined && status === 0) continue;
  const complaints = withoutAcceptedBreaks(stdout);
  if (stdout !== "" && complaints === "" && stderr === "") continue;
  failed = true;
  console.error(`buf ${args.join(" ")}: ${help}\n${error?.message ?? ""}${complaints}${stderr}`);
}
if (!failed) console.log("proto: lint, format and compatibility with v0.3 and the newest release are fine");
process.exit(failed ? 1 : 0);
