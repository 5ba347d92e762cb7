// The engine's side of an import, including the states between a parent and its last child. `server/test` covers whole files.
import { ExportedWorkflowSchema } from "@corvo/gen/corvo/internal/v1/export_pb.js";
import { EnqueueBatchRequestSchema, EnqueueBatchResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandFlags, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { decode, encode } from "../src/core/tables/bytes.js";
import { jobStateNames } from "../src/index.js";
import { Transcript } from "./transcript.js";

/** Starts a parent that waits for two children and a signal, and imports it into the queue `q`. */
function importParent(count: number) {
  const transcript = new Transcript();
  const { bench } = transcript;
  const run = (line: string) => transcript.run(line).split(" -> ")[1];
  const { engine } = bench;
  run("enqueue queue=old");
  run("fetch queue=old");
  run(
    `write A run:big:"${"x".repeat(2000)}" reserve:open:1 ask:q:Ship? call:x:old call:y:old wait:go:go until=x,y,go count=${count}`,
  );
  const [parent, x, y] = engine.liveFrom(0, 3).jobs;
  const load = (job: typeof parent, queue: string, parentId = ""): string => {
    const importedWorkflow = encode(ExportedWorkflowSchema, engine.exportWorkflow(job)!.workflow);
    const body = encode(EnqueueBatchRequestSchema, { jobs: [{ queue, parentId, importedWorkflow }] });
    const { bytes } = bench.apply({ verb: Verb.ENQUEUE_BATCH, body, flags: commandFlags.imported });
    engine.checkInvariants();
    return decode(EnqueueBatchResponseSchema, bytes!).jobIds[0];
  };
  const id = load(parent, "q");
  return { bench, id, run, addX: () => load(x, "c", id), addY: () => load(y, "c", id) };
}

test.each([
  [1, "pending"],
  [2, "scheduled"],
])("a step that finishes during the import counts towards a suspension for %i steps", async (count, state) => {
  const { bench, id, run, addX, addY } = importParent(count);
  addX();
  run(`signal ${id} name=go`);
  expect(run("fetch queue=q")).toBe("nothing");
  addY();
  expect(jobStateNames[bench.job(id)!.state]).toBe(state);
  expect(bench.job(id)!.request.length).toBeLessThan(100);
  expect((await bench.restored()).contentDigest()).toBe(bench.engine.contentDigest());
});

test("after an import has stopped halfway, the parent stays held and never adopts its old child", () => {
  const { id, run, addX } = importParent(3);
  addX();
  expect(run(`holds ${id}`)).toContain("the import has not added all of the job's children");
  run(`approve ${id}`);
  run("fetch queue=q");
  run("continue-calls");
  expect(run(`steps ${id}`)).toMatch(/x open \S+ \| y failed \S+ CHILD_DELETED/);
});

test.each([
  ["has failed", "release B cancel=true"],
  ["was given up", "write A cancel:payment\nrelease B cancel=true"],
])("an imported call that %s remembers that its child has rolled back", (_, cancellation) => {
  const transcript = new Transcript();
  const { bench } = transcript;
  transcript.run(`enqueue queue=old
fetch queue=old
write A call:payment:c undo=k
fetch queue=c
write B begin:charge undo=k
${cancellation}
fetch queue=c
write B run:charge~undo
fail B final=1`);
  const [parent] = bench.engine.liveFrom(0, 1).jobs;
  const importedWorkflow = encode(ExportedWorkflowSchema, bench.engine.exportWorkflow(parent)!.workflow);
  const body = encode(EnqueueBatchRequestSchema, { jobs: [{ queue: "q", importedWorkflow }] });
  const { bytes } = bench.apply({ verb: Verb.ENQUEUE_BATCH, body, flags: commandFlags.imported });
  const [id] = decode(EnqueueBatchResponseSchema, bytes!).jobIds;
  transcript.run(`fetch queue=q\nfail ${id} final=1\ncontinue-calls`);
  expect(transcript.run(`steps ${id}`)).toContain("payment~undo completed (child undone)");
  bench.engine.checkInvariants();
});
