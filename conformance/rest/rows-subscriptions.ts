import type { Row, World } from "./row.js";
import { listWith, text, time } from "./shape.js";

const url = "http://workers.invalid/wake";

const aSubscription = async (world: World) => {
  const { json } = await world.rest.post("subscriptions", { url, queues: [world.queue()] });
  return { subscription: String(json?.id ?? "missing") };
};

/** Not in Corvo v0.3: notifications that a queue has jobs again. */
export const subscriptionRows: readonly Row[] = [
  {
    method: "POST",
    path: "/subscriptions",
    cases: [{ what: "added", body: { url, queues: ["unused"] }, status: 201, answers: { id: text, expires_at: time } }],
  },
  {
    method: "GET",
    path: "/subscriptions",
    cases: [
      {
        what: "with who made each",
        given: aSubscription,
        status: 200,
        answers: { subscriptions: listWith({ url, mode: "fanout", created_by: { name: text, credential: "none" } }) },
      },
    ],
  },
  {
    method: "POST",
    path: "/subscriptions/{id}/renew",
    cases: [
      {
        what: "renewed",
        given: aSubscription,
        at: "/subscriptions/{subscription}/renew",
        body: { ttl_seconds: 60 },
        status: 200,
        answers: { id: text, expires_at: time },
      },
    ],
  },
  {
    method: "DELETE",
    path: "/subscriptions/{id}",
    cases: [
      {
        what: "ended",
        given: aSubscription,
        at: "/subscriptions/{subscription}",
        status: 200,
        answers: { status: "deleted", id: text },
      },
    ],
  },
];
