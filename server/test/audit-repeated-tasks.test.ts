// What the audit log says about a background bulk action whose request is sent again.
import { describe, expect, it, vi } from "vitest";
import { AuditLog } from "../src/auth/audit-log.js";
import { serve, type TestServer } from "./harness.js";

async function decisionsOf(server: TestServer, subject: string): Promise<string[]> {
  await server.idle();
  const { audit_logs = [] } = (await server.rest.get(`audit-logs?subject=${subject}`)).json;
  return audit_logs.map(({ decision }: { decision: string }) => decision).reverse();
}

describe.each([
  ["ID", (id: string) => ({ job_ids: [id] })],
  ["filter", () => ({ filter: { queue: "mail" } })],
])("a task that selects by %s", (_, selecting) => {
  async function setUp() {
    const server = await serve();
    const job = await server.rest.add("mail");
    const request = { action: "cancel", ...selecting(job), async: true, request_id: "once" };
    const send = async (): Promise<string> => (await server.rest.post("jobs/bulk", request)).json.bulk_operation_id;
    return { server, job, send };
  }
  const result = expect.stringMatching(/ completed, 1 changed, 0 skipped$/);
  const repeat = expect.stringMatching(/^repeated request.* started$/);

  it("gets its result from the repeat if the first record was lost", async () => {
    const { server, job, send } = await setUp();
    const lost = vi.spyOn(AuditLog.prototype, "add").mockResolvedValueOnce();
    await send().finally(() => lost.mockRestore());
    await send();
    expect(await decisionsOf(server, "mail")).toEqual([repeat, result]);
    expect(await decisionsOf(server, job)).toEqual([result]);
  });

  it("has one result after a late repeat and a restart", async () => {
    const { server, send } = await setUp();
    const task = await send();
    await server.idle();
    await send();
    await server.stop();
    expect(await decisionsOf(await serve({}, server.dir), task)).toEqual([expect.any(String), result, repeat]);
  });
});
