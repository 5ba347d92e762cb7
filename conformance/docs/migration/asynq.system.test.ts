// Runs the cases of with_asynq.go, which compare Asynq with the Go SDK.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "../../../server/test/harness.js";
import { run } from "../../deploy/programs.js";
import { writeGoModule } from "../programs.js";
import { Guide } from "./compare.js";

const guide = new Guide("Asynq");
const source = readFileSync(join(import.meta.dirname, "with_asynq.go"), "utf8");

guide.checkProgram(source, async () => {
  const cwd = temporaryDirectory();
  writeGoModule(cwd);
  writeFileSync(join(cwd, "main.go"), [source, guide.code("func forward"), guide.code("type SyncAccount")].join("\n"));
  await run("go", ["get", "github.com/hibiken/asynq@v0.26.0"], { cwd });
  await run("go", ["build", "-o", "cases", "."], { cwd });
  return { command: [join(cwd, "cases")] };
});
