// The API calls for webhooks.
import { createClient } from "@connectrpc/connect";
import { type Webhook, WebhookService } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { call } from "../../api/call.js";
import { corvo, flag } from "../../api/shell.js";
import { transport } from "../../api/transport.js";

const { method } = WebhookService;

/** Asks the server what has become of a webhook. */
export const readWebhook = async ({ id }: Webhook) =>
  (await createClient(WebhookService, transport).listWebhooks({})).webhooks.find((one) => one.id === id);

/** What can be done with a webhook. */
export const test = (id: string) => call(method.testWebhook, { id }, corvo("webhook", "test", id));
export const enable = (id: string, url: string) =>
  call(method.setWebhook, { id, url, enabled: true }, corvo("webhook", "enable", id));
export const replaceSecret = (id: string, url: string) =>
  call(
    method.setWebhook,
    { id, url, generateSecret: true },
    corvo("webhook", "set", url, ...flag("id", id), ...flag("generate-secret", true)),
  );
export const remove = (id: string) =>
  call(method.deleteWebhook, { id }, corvo("webhook", "delete", id, ...flag("y", true)));
/** Sends events again that were given up: these, or all. */
export const redeliver = (id: string, eventIds: readonly string[] = []) =>
  call(method.redeliverWebhook, { id, eventIds: [...eventIds] }, corvo("webhook", "redeliver", id, ...eventIds));
export const revealCallbackSecret = () => call(method.revealCallbackSecret, {}, corvo("webhook", "callback-secret"));
