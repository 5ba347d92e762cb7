import { aFetchedJob, aJob } from "./given.js";
import type { Row, World } from "./row.js";
import { int, listOf, listWith, number, text, time } from "./shape.js";

const aGroup = async (world: World) => {
  const { queue, id } = await aFetchedJob(world);
  await world.rest.post(`fail/${id}`, { error: "SMTP 535" });
  const { json } = await world.rest.get(`errors?queue=${queue}`);
  return { queue, group: String(json?.groups?.[0]?.id ?? "missing") };
};
const nobody = { status: 404, code: "NOT_FOUND", error: /^error group "v1:0" not found$/ };

/** Not in Corvo v0.3: what a dashboard needs. */
export const liveRows: readonly Row[] = [
  {
    method: "POST",
    path: "/live",
    cases: [
      {
        what: "the current state",
        given: aJob,
        body: { topics: ["queues", "overview"] },
        status: 200,
        answers: {
          now: time,
          leader_id: text,
          queues: listWith({ name: "{queue}", pending: 1 }),
          totals: { pending: int },
          server_conditions: listWith({ kind: text, severity: text, message: text }),
          log_index: int,
        },
      },
    ],
  },
  {
    method: "POST",
    path: "/jobs/count",
    cases: [
      {
        what: "numbers by field",
        given: aJob,
        body: { by: ["state", "priority"], filter: { queue: "{queue}" } },
        status: 200,
        answers: {
          total: 1,
          counts: [
            { by: "state", value: "pending", count: 1 },
            { by: "priority", value: "normal", count: 1 },
          ],
        },
      },
      {
        what: "an unknown field",
        body: { by: ["x"] },
        status: 400,
        code: "VALIDATION_ERROR",
        error: /by "x"\. Use state, /,
      },
    ],
  },
  {
    method: "POST",
    path: "/errors/{id}",
    cases: [
      {
        what: "muted",
        given: aGroup,
        at: "/errors/{group}",
        body: { state: "muted" },
        status: 200,
        answers: { status: "ok" },
      },
      { what: "none", at: "/errors/v1:0", body: { state: "muted" }, ...nobody },
    ],
  },
  {
    method: "GET",
    path: "/errors/{id}/compare",
    cases: [
      {
        what: "facts",
        given: aGroup,
        at: "/errors/{group}/compare",
        status: 200,
        answers: {
          facts: listOf({ name: text, value: text, failed: number, completed: number }),
          failed: 1,
          completed: 0,
        },
      },
      { what: "none", at: "/errors/v1:0/compare", ...nobody },
    ],
  },
  {
    method: "POST",
    path: "/auth/session",
    cases: [
      { what: "without authentication", body: { key: "any" }, status: 200, answers: { principal: "anonymous" } },
      { what: "no key", body: {}, status: 400, code: "VALIDATION_ERROR", error: /^The field "key" is required/ },
    ],
  },
  {
    method: "DELETE",
    path: "/auth/session",
    cases: [
      {
        what: "no session",
        status: 200,
        answers: { status: "signed_out" },
        headersHave: { "set-cookie": /^corvo_session=; Path=\/; Max-Age=0/ },
      },
    ],
  },
  {
    method: "GET",
    path: "/auth/provider",
    cases: [{ what: "no provider", status: 200, answers: { issuer_url: "", client_id: "", scopes: "" } }],
  },
  ...["begin", "finish"].map((step): Row => {
    const path = `/auth/provider/${step}`;
    const wrong = { status: 403, code: "FORBIDDEN", error: /^page_url must be the address of this server's dashboard/ };
    return {
      method: "POST",
      path,
      cases: [{ what: "a page of another server", body: { page_url: "https://evil.example/ui/" }, ...wrong }],
    };
  }),
];
