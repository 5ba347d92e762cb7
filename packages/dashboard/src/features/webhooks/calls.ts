// The API calls for webhooks.
import { type Webhook, WebhookService } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { call } from "../../api/call.js";
import { corvo, flag } from "../../api/shell.js";

const { method } = WebhookService;

/** What can be done with a webhook. */
export const test = (id: string) => call(method.testWebhook, { id }, corvo("webhook", "test", id));
/** These two must repeat the URL, so they name the version that it comes from. */
export const enable = ({ id, url, version }: Webhook) =>
  call(method.setWebhook, { id, url, enabled: true, expectedVersion: version }, corvo("webhook", "enable", id));
export const replaceSecret = ({ id, url, version }: Webhook) =>
  call(
    method.setWebhook,
    { id, url, generateSecret: true, expectedVersion: version },
    corvo("webhook", "set", url, ...flag("id", id), ...flag("generate-secret", true)),
  );
export const remove = (id: string) =>
  call(method.deleteWebhook, { id }, corvo("webhook", "delete", id, ...flag("y", true)));
/** Sends events again that were given up: these, or all. */
export const redeliver = (id: string, eventIds: readonly string[] = []) =>
  call(method.redeliverWebhook, { id, eventIds: [...eventIds] }, corvo("webhook", "redeliver", id, ...eventIds));
export const revealCallbackSecret = () => call(method.revealCallbackSecret, {}, corvo("webhook", "callback-secret"));
