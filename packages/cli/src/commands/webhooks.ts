// `corvo webhook` manages webhooks, and inspects and retries their deliveries.

import { methods } from "@corvo/gen/corvo/cli.js";
import { isStandardSecret, standardSecretForm } from "@corvo/protocol/webhook-secret";
import type { CommandGroup } from "../core/command.js";
import { exitCodes, Failure, usageFailure } from "../core/failure.js";
import { rejectTogether } from "../input/values.js";
import { plural } from "../text/format.js";
import { declared, rpcCommand } from "./rpc-command.js";

const listWebhooks = rpcCommand("listWebhooks", {
  command: "list",
  summary: "list webhooks and their delivery counts",
  examples: ["corvo webhook list", "corvo webhook list -o wide"],
  table: (session) => ({
    empty: "No webhooks",
    columns: [
      { title: "ID", value: (hook) => hook.id },
      { title: "URL", value: (hook) => hook.url || "(callbacks of jobs)", cut: true },
      { title: "EVENTS", value: (hook) => hook.events.join(",") },
      { title: "QUEUES", value: (hook) => hook.queues?.join(",") ?? "*", wide: true },
      { title: "NAMESPACE", value: (hook) => hook.namespace ?? "*", wide: true },
      { title: "ENABLED", value: (hook) => enabledText(hook) },
      { title: "SIGNED", value: (hook) => (hook.has_secret ? "yes" : "no"), wide: true },
      { title: "DELIVERED", value: (hook) => hook.delivered },
      { title: "PENDING", value: (hook) => hook.pending },
      {
        title: "DEAD",
        value: (hook) => hook.dead,
        paint: (shown, hook) => (hook.dead > 0 ? session.colors.red(shown) : shown),
      },
      { title: "DROPPED", value: (hook) => hook.dropped, wide: true },
      { title: "LAST", value: (hook) => session.time(hook.last_delivery_at) },
      { title: "ERROR", value: (hook) => hook.last_error || "-", cut: true },
      { title: "NEXT TRY", value: (hook) => session.time(hook.backoff_until), wide: true },
    ],
  }),
});

function enabledText(hook: { enabled: boolean; gone?: boolean; failing?: boolean; backoff_until?: string }): string {
  if (!hook.enabled) return hook.gone ? "no (status 410)" : "no";
  if (hook.backoff_until) return "yes (backing off)";
  return hook.failing ? "yes (failing)" : "yes";
}

/** The error does not repeat the secret. */
function requireStandardSecret(secret: string): void {
  if (isStandardSecret(secret)) return;
  throw usageFailure(
    `the secret must be ${standardSecretForm}, because Standard Webhooks libraries decode it`,
    'create one with: echo "whsec_$(openssl rand -base64 24)"',
  );
}

const setWebhook = rpcCommand("setWebhook", {
  command: "set <url>",
  summary: "create or change a webhook",
  examples: [
    "corvo webhook set https://hooks.example.com/corvo --event completed --event dead --generate-secret",
    "corvo webhook set https://hooks.example.com/corvo --queue emails.send",
    "corvo webhook set https://hooks.example.com/corvo --id wh_18a3f7c2e41b9a000000000c41 --event dead --queue emails.send --disabled",
  ],
  notes: [
    "With the --id of an existing webhook, this command changes the URL and the settings that you pass, and keeps all others. To receive everything again, pass --event '*' and --all-queues.",
    "If the webhook has a secret, deliveries are signed with HMAC-SHA-256. The X-Corvo-Signature header signs the body. The webhook-signature header signs the event ID, the timestamp and the body.",
    "URLs that point to the server's own machine or to a private network are rejected, unless the server runs with --webhook-allow-private.",
  ],
  omit: ["enabled"],
  overrides: {
    id: { description: "ID of the webhook to create or change (default: create a webhook with a generated ID)" },
    events: {
      flag: "event <type>",
      description: "send only events of this type (can be repeated; default: all types)",
    },
    queues: "queue",
    secret: {
      description: "signing secret: whsec_, followed by at least 24 random bytes in Base64",
      mayBeEmpty: false,
    },
    generate_secret: { description: "generate a signing secret, which is shown only once" },
    remove_secret: { description: "remove the secret, so that deliveries are no longer signed" },
    all_queues: { description: "remove the webhook's queue filter, so that it receives events from all queues" },
    retry_limit: {
      min: 1,
      description: "maximum delivery attempts per event, from 1 to 100 (default: 20, which takes about 8 minutes)",
    },
  },
  extraFlags: [
    { flags: "--disabled", description: "disable the webhook, so that it receives no new events" },
    { flags: "--enabled", description: "enable a disabled webhook again" },
  ],
  prepare({ request, flags }) {
    rejectTogether(flags, "secret", "generate-secret");
    rejectTogether(flags, "secret", "remove-secret");
    rejectTogether(flags, "generate-secret", "remove-secret");
    rejectTogether(flags, "enabled", "disabled");
    rejectTogether(flags, "queue", "all-queues");
    if (typeof request.secret === "string") requireStandardSecret(request.secret);
    if (flags.enabled || flags.disabled) request.enabled = !flags.disabled;
  },
  name: ({ id }) => id,
  success: ({ id }) => `Webhook ${id} set`,
  after({ secret }, { session }) {
    if (secret && session.output === "table" && !session.outputJson) session.line(`secret ${secret} (not shown again)`);
  },
});

/** Returns a command that changes only `enabled`. The request needs the URL too, which it looks up. */
const switchCommand = (word: "enable" | "disable", summary: string) =>
  rpcCommand("setWebhook", {
    command: `${word} <id>`,
    summary,
    examples: [`corvo webhook ${word} wh_18a3f7c2e41b9a000000000c41`],
    omit: methods.setWebhook.fields.map(({ name }) => name),
    async prepare({ session, request }) {
      const { body: webhooks } = await session.client.call("listWebhooks", {});
      const webhook = webhooks.find(({ id }) => id === request.id);
      if (webhook === undefined)
        throw new Failure(exitCodes.notFound, `webhook "${request.id}" not found`, { hint: "run corvo webhook list" });
      if (webhook.url === "") throw usageFailure("the built-in webhook for callbacks is always enabled");
      Object.assign(request, { url: webhook.url, enabled: word === "enable" });
    },
    success: ({ id }) => `Webhook ${id} ${word}d`,
  });

const redeliver = rpcCommand("redeliverWebhook", {
  command: "redeliver <id> [event=event_ids...]",
  summary: "retry a webhook's failed deliveries",
  examples: [
    "corvo webhook redeliver wh_18a3f7c2e41b9a000000000c41",
    "corvo webhook redeliver wh_18a3f7c2e41b9a000000000c41 evt_18a3f7c2e41b9a000000000c77",
  ],
  notes: [
    "All dead deliveries are retried unless you pass event IDs. Events keep their IDs, so the receiver can detect duplicates.",
  ],
  success: ({ redelivered }) => `Retrying ${plural(redelivered, "failed delivery", "failed deliveries")}`,
});

const callbackSecret = rpcCommand("revealCallbackSecret", {
  command: "callback-secret",
  summary: "print the secret that signs the callbacks of jobs",
  examples: ["corvo webhook callback-secret"],
  notes: [
    "Corvo generates it when it is first needed. Anyone who has the secret can forge a callback, so the audit log records this request.",
  ],
  name: ({ secret }) => secret,
  success: ({ secret }) => secret,
  after({ secret, standard_secret: standard }, { session }) {
    if (standard && standard !== secret) session.note(`Standard Webhooks libraries need this spelling: ${standard}`);
  },
});

const setCallbackSecret = rpcCommand("setCallbackSecret", {
  command: "set-callback-secret <secret>",
  summary: "replace the secret that signs the callbacks of jobs",
  examples: ["corvo webhook set-callback-secret whsec_c2V0IHlvdXIgb3duIHJhbmRvbSBrZXku"],
  notes: [
    "The new secret also signs all further attempts of earlier callbacks, so make your endpoint accept both secrets first.",
  ],
  prepare: ({ request }) => requireStandardSecret(String(request.secret)),
  success: () => "Callback secret replaced",
});

export const webhookGroup: CommandGroup = {
  name: "webhook",
  summary: "send events to other systems over HTTP",
  subcommands: [
    listWebhooks,
    setWebhook,
    switchCommand("enable", "enable a webhook or end its backoff, and send its waiting events"),
    switchCommand("disable", "stop a webhook from collecting events, and keep those that are waiting"),
    declared("webhook test"),
    declared("webhook deliveries"),
    redeliver,
    callbackSecret,
    setCallbackSecret,
  ],
};
