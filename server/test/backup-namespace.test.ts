import { Code, createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { beforeAll, describe, expect, it } from "vitest";
import { AuthServer, admin } from "./auth-server.js";
import { withoutSearch } from "./small-files.js";
import { layouts } from "./tenant-layouts.js";

const within = (namespace: string): Record<string, string> => ({ ...admin, "X-Corvo-Namespace": namespace });

describe.each(layouts)("$name", (layout) => {
  const auth = new AuthServer(withoutSearch, layout);
  const { call } = auth;

  beforeAll(async () => {
    for (const name of ["acme", "default"]) await call("POST", "/enqueue", { queue: `of-${name}` }, within(name));
  });

  it.each(["acme", "default"])("a backup with the header for %s has only its jobs", async (namespace) => {
    const { json } = await call("GET", "/admin/backup", undefined, within(namespace));
    expect(json).toMatchObject({ namespace, jobs: [{ queue: `of-${namespace}` }] });
    expect(json).not.toHaveProperty("archive");
  });

  it("an archive is refused for another namespace than default", async () => {
    const status = async (name: string) =>
      (await call("GET", "/admin/backup?format=archive", undefined, within(name))).status;
    expect([await status("acme"), await status("default")]).toEqual([400, 200]);
    const rpc = createClient(AdminService, createConnectTransport({ baseUrl: auth.server.url, httpVersion: "1.1" }));
    const parts = rpc.backup({}, { headers: within("acme") })[Symbol.asyncIterator]();
    await expect(parts.next()).rejects.toMatchObject({ code: Code.InvalidArgument });
  });
});
