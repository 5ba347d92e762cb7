// The RPC codes that a worker gets when it reports on a job that it has lost, as the reference of errors states them.
import { readFileSync } from "node:fs";
import { Code } from "@connectrpc/connect";
import { expect, it } from "vitest";
import { serve } from "./harness.js";

it("Ack and Fail reject a cancelled job with another code than other methods, and the reference says so", async () => {
  const { rest, rpc } = await serve();
  const jobId = await rest.add("mail");
  await rest.take("mail");
  await rest.post(`jobs/${jobId}/cancel`, {});
  await expect(rpc.worker.fail({ jobId, error: "late" })).rejects.toMatchObject({ code: Code.InvalidArgument });
  await expect(rpc.worker.ack({ jobId })).rejects.toMatchObject({ code: Code.InvalidArgument });
  await expect(rpc.worker.release({ jobId })).rejects.toMatchObject({ code: Code.FailedPrecondition });
  const reference = readFileSync(new URL("../../docs/reference/errors.md", import.meta.url), "utf8");
  expect(reference).toMatch(/`Ack` and `Fail` .*`WRONG_STATE` .*`invalid_argument`/);
});
