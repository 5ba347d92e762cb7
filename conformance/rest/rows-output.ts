// The routes for a job's output and for job tokens.
import { aDeadJob, aFetchedJob, aJob, ghost } from "./given.js";
import type { Row } from "./row.js";
import { matches, time } from "./shape.js";

const chunkOf = (entry: object) => ({ chunks: [{ job_id: "{id}", fence: "{fence}", entries: [entry] }] });

export const outputRows: Row[] = [
  {
    method: "POST",
    path: "/output",
    cases: [
      {
        what: "a log line",
        given: aFetchedJob,
        body: chunkOf({ kind: "log", text: "Started", data: { rows: 3 } }),
        status: 200,
        answers: { results: [{}] },
      },
      {
        what: "an unknown level",
        given: aFetchedJob,
        body: chunkOf({ kind: "log", level: "loud" }),
        status: 400,
        error: /level/,
      },
    ],
  },
  {
    method: "GET",
    path: "/jobs/{id}/output",
    cases: [
      {
        what: "a finished job",
        given: aDeadJob,
        status: 200,
        headersHave: { "content-type": "text/event-stream" },
        answers: 'retry: 1000\n\nid: 1\ndata: {"seq":1,"kind":"end"',
      },
      { what: "after the end", given: aDeadJob, headers: { "last-event-id": "1" }, status: 204, answers: "" },
      { what: "an invalid position", given: aJob, at: "/jobs/{id}/output?after=x", status: 400, error: /"after"/ },
      { what: "unknown", at: `/jobs/${ghost}/output`, status: 404, code: "NOT_FOUND" },
    ],
  },
  {
    method: "POST",
    path: "/jobs/{id}/tokens",
    cases: [
      {
        what: "a token",
        given: aJob,
        body: { logs: true },
        status: 200,
        answers: { token: matches(/^corvo_job\./), expires_at: time },
      },
      { what: "more than a day", given: aJob, body: { ttl: "25h" }, status: 400, error: /ttl/ },
      { what: "unknown", at: `/jobs/${ghost}/tokens`, status: 404, code: "NOT_FOUND" },
    ],
  },
];
