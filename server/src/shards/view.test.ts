import type { Asker, PageQuery, View } from "@corvo/view";
import { expect, it } from "vitest";
import { ShardedView } from "./view.js";

/** The cursors that two shards get, if the cursor of the search has this length and continues at `a` and `b`. */
async function startsFor(chars: number): Promise<string[]> {
  const json = `${'{"shards":["a","b"]'.padEnd((chars / 4) * 3 - 1)}}`;
  const cursor = Buffer.from(json).toString("base64");
  const starts: string[] = [];
  const page: View["page"] = async (query) => {
    starts.push(query.cursor);
    return new Uint8Array(0);
  };
  const part = { page } as View;
  const query = { filter: {}, sort: "", order: "", limit: 10, cursor } as PageQuery;
  await new ShardedView([part, part], []).page(query, 1000, {} as Asker);
  return starts;
}

it("a cursor of more than 256 KiB is not parsed to its end, and the search begins anew", async () => {
  expect(await startsFor(256 * 1024)).toEqual(["a", "b"]);
  expect(await startsFor(256 * 1024 + 4)).toEqual(["", ""]);
});
