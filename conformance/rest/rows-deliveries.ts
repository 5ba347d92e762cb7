import type { Row, World } from "./row.js";
import { idOf } from "./shape.js";

const aHook = async (world: World) => {
  const { json } = await world.rest.post("webhooks", { url: "http://192.0.2.1/hook", enabled: false });
  return { hook: String(json?.id ?? "missing") };
};

/** Not in Corvo v0.3: what a webhook has sent, and sending it again. */
export const deliveryRows: readonly Row[] = [
  {
    method: "GET",
    path: "/webhooks/{id}/deliveries",
    cases: [
      { what: "none yet", given: aHook, at: "/webhooks/{hook}/deliveries", status: 200, answers: { deliveries: [] } },
    ],
  },
  {
    method: "POST",
    path: "/webhooks/{id}/redeliver",
    cases: [
      {
        what: "nothing to send again",
        given: aHook,
        at: "/webhooks/{hook}/redeliver",
        body: {},
        status: 200,
        answers: { status: "ok", redelivered: 0 },
      },
    ],
  },
  {
    method: "POST",
    path: "/webhooks/{id}/test",
    cases: [
      {
        what: "no server listens there",
        given: aHook,
        at: "/webhooks/{hook}/test",
        body: {},
        status: 200,
        answers: { status: "ok", event_id: idOf("evt_") },
      },
    ],
  },
  {
    method: "POST",
    path: "/webhooks/callback-secret/set",
    cases: [{ what: "a new secret", body: { secret: "s3cret" }, status: 200, answers: { status: "ok" } }],
  },
  {
    method: "POST",
    path: "/webhooks/callback-secret/reveal",
    cases: [
      {
        what: "the secret that was set",
        given: ({ rest }) => rest.post("webhooks/callback-secret/set", { secret: "s3cret" }).then(() => ({})),
        body: {},
        status: 200,
        answers: { secret: "s3cret" },
      },
    ],
  },
];
