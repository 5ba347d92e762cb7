// Tenants must be isolated wherever they are stored. The isolation tests therefore run on a server with one shard, and
// on servers with four shards whose tenants are either in different shards or together in one that is not shard 0.
import { expect } from "vitest";
import { scaled } from "../../tools/scale.js";
import { type ServeOptions, serve, type TestServer } from "./harness.js";

export interface Layout {
  name: string;
  /** With several shards, an admin of `default` who selects no namespace is confined to `default`. */
  hasShards: boolean;
  /** Starts a server and puts the tenants into their shards. */
  serve(flags?: Record<string, string>, options?: ServeOptions): Promise<TestServer>;
  /** The flags that a restart needs. */
  flags: Record<string, string>;
}

function fourShards(name: string, shardOf: Record<string, number>): Layout {
  const own = { "raft-shards": "4" };
  return {
    name,
    hasShards: true,
    flags: own,
    async serve(flags = {}, options = {}) {
      const server = await serve({ ...flags, ...own }, undefined, options);
      const password = flags["admin-password"];
      const admin = server.rest.with(password === undefined ? {} : { "x-api-key": password });
      for (const [name, shard] of Object.entries(shardOf))
        expect((await admin.post("namespaces", { name, shard })).json).toMatchObject({ name, shard });
      return server;
    },
  };
}

export const oneShard: Layout = {
  name: "with one shard",
  hasShards: false,
  flags: {},
  serve: (flags, options) => serve(flags, undefined, options),
};
export const apart = fourShards("with tenants in different shards", {
  acme: 1,
  umbrella: 2,
  beta: 3,
  zeta: 2,
  evil: 2,
});
export const together = fourShards("with tenants that share shard 3", {
  acme: 3,
  umbrella: 3,
  beta: 3,
  zeta: 3,
  evil: 3,
});

export const allLayouts = [oneShard, apart, together];

/** The layouts for tests that take too long to run three times in an ordinary run. */
export const layouts = scaled([oneShard], allLayouts);
