// The calls that select queues by a pattern.

import { aQueue } from "./given.js";
import type { Row, World } from "./row.js";

const given = async (world: World) => {
  const { queue } = await aQueue(world);
  await world.rest.add(`${queue}.a`);
  return { queue };
};
const path = "/queues/-/patterns/{pattern}";
const at = "/queues/-/patterns/{queue}.*";
const oneMatch = { what: "one queue matches", given, status: 200, answers: { matched: 1 } };

export const patternRows: readonly Row[] = [
  { method: "GET", path, cases: [{ ...oneMatch, at, answers: { matched: 1, pending: 1 } }] },
  { method: "POST", path: `${path}/pause`, cases: [{ ...oneMatch, at: `${at}/pause` }] },
  { method: "POST", path: `${path}/resume`, cases: [{ ...oneMatch, at: `${at}/resume` }] },
  {
    method: "POST",
    path: `${path}/clear`,
    cases: [{ ...oneMatch, at: `${at}/clear`, body: { confirm: "{queue}.*" } }],
  },
  {
    method: "DELETE",
    path,
    cases: [
      { ...oneMatch, at: `${at}?confirm={queue}.*` },
      { what: "not confirmed", given, at, status: 400, error: /confirm/ },
    ],
  },
];
