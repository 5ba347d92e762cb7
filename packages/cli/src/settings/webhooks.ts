// Webhooks in a file of settings. Their secrets come from environment variables, and so can their URLs, which often
// contain credentials. The server never shows a secret, but a dry run tells whether it has the one that we send.

import type { Webhook } from "@corvo/gen/corvo/rest-types.js";
import { usageFailure } from "../core/failure.js";
import { call, type Entry, fieldsOf, type Kind, type Stored, type Target } from "./kind.js";

const defaults = { events: ["*"], retry_limit: 20 };

const notInFiles = ["id", "url", "secret", "generate_secret", "remove_secret", "all_queues", "all_namespaces"];

export const webhooks: Kind = {
  section: "webhooks",
  noun: "webhook",
  fields: [
    { name: "id", kind: "text", help: ["The webhook's ID. Without one, its URL identifies the webhook."] },
    { name: "url", kind: "text", help: ["The HTTP or HTTPS URL that receives the events."] },
    { name: "url_env", kind: "text", help: ["The environment variable that has the URL, in place of url."] },
    { name: "secret_env", kind: "text", help: ["The environment variable that has the secret for signatures."] },
    ...fieldsOf("setWebhook", ...notInFiles),
  ],
  sets: ["events", "queues"],
  operatorsField: "enabled",
  defaults: () => defaults,
  nameOf: ({ id, url, url_env: variable }) => String(id ?? url ?? `$${variable}`),

  async list({ client, namespace }) {
    const { body } = await client.call("listWebhooks");
    // The built-in webhook for the callbacks of jobs has no URL.
    const all = body.filter(({ url }) => url !== "");
    // The order decides the names of the variables, which must not depend on generated IDs.
    all.sort((a, b) => a.url.localeCompare(b.url, "en"));
    const stems = new Set<string>();
    return all.map((hook) => ({
      id: hook.id,
      entry: entryOf(hook, all, stems),
      foreign: hook.namespace === namespace ? undefined : "it is not a webhook of this namespace alone",
    }));
  },

  find(wanted, all, target) {
    if (wanted.id !== undefined) return all.find(({ id }) => id === wanted.id);
    const url = urlOf(wanted, target);
    return all.find(({ entry, foreign }) => foreign === undefined && entry.url === url);
  },

  async restate(stored, wanted, target) {
    const restated: Record<string, unknown> = { ...stored.entry, id: wanted.id, url_env: undefined };
    if (wanted.url_env !== undefined) {
      restated.url_env = restated.url === urlOf(wanted, target) ? wanted.url_env : "(another URL)";
      restated.url = undefined;
    }
    if (restated.secret_env !== undefined)
      restated.secret_env = (await hasSameSecret(stored, wanted, target)) ? wanted.secret_env : "(another secret)";
    return restated;
  },

  change(wanted, stored, target) {
    const { url_env: _url, secret_env: _secret, ...fields } = wanted;
    const secret = fromEnv(wanted, "secret_env", target);
    return [
      call("setWebhook", {
        ...defaults,
        ...fields,
        id: stored?.id ?? wanted.id,
        url: urlOf(wanted, target),
        secret,
        remove_secret: secret === undefined,
        all_queues: wanted.queues === undefined,
      }),
    ];
  },

  removal: ({ id }) => [call("deleteWebhook", { id })],
};

/**
 * Leaves out an ID that the server has generated, unless the URL is not enough to identify the webhook. The entry has both
 * `url` and `url_env`, of which an export keeps one. `stems` collects the names of variables, so that no two share one.
 */
function entryOf(hook: Webhook, all: readonly Webhook[], stems: Set<string>): Entry {
  const sharesUrl = all.some((other) => other !== hook && other.namespace === hook.namespace && other.url === hook.url);
  const id = hook.id.startsWith("wh_") && !sharesUrl ? undefined : hook.id;
  const name = id ?? URL.parse(hook.url)?.hostname ?? hook.id;
  const plainStem = name.toUpperCase().replace(/[^A-Z0-9]+/g, "_");
  let stem = plainStem;
  for (let number = 2; stems.has(stem); number++) stem = `${plainStem}_${number}`;
  stems.add(stem);
  const secretVariable = hook.has_secret ? `WEBHOOK_SECRET_${stem}` : undefined;
  return { ...hook, id, url_env: `WEBHOOK_URL_${stem}`, secret_env: secretVariable };
}

function urlOf(wanted: Entry, target: Target): string {
  if ((wanted.url === undefined) === (wanted.url_env === undefined))
    throw usageFailure("a webhook needs either url or url_env");
  return fromEnv(wanted, "url_env", target) ?? String(wanted.url);
}

function fromEnv(wanted: Entry, field: string, { env }: Target): string | undefined {
  if (wanted[field] === undefined) return undefined;
  const variable = String(wanted[field]);
  if (env[variable]) return env[variable];
  throw usageFailure(`the environment variable ${variable} is not set, or is empty`, `set it, or change ${field}`);
}

async function hasSameSecret({ id, entry }: Stored, wanted: Entry, target: Target): Promise<boolean> {
  const secret = fromEnv(wanted, "secret_env", target);
  if (secret === undefined) return false;
  const request = { id, url: entry.url, secret, validate_only: true };
  return (await target.client.call("setWebhook", request)).body.same_secret === true;
}
