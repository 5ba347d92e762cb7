// `corvo subscription` manages the HTTP notifications that tell workers when jobs are available. The protos declare all
// of its commands except `list`.

import type { Subscriber } from "@corvo/gen/corvo/rest-types.js";
import type { CommandGroup } from "../core/command.js";
import { rpcCommand } from "./rpc-command.js";

const subscriberText = (who: Subscriber | undefined) => who && `${who.name || "anonymous"} (${who.credential})`;

const listSubscriptions = rpcCommand("listSubscriptions", {
  command: "list",
  summary: "list the URLs that are notified when jobs become available (experimental)",
  examples: ["corvo subscription list", "corvo subscription list -o wide"],
  table: (session) => ({
    empty: "No subscriptions",
    columns: [
      { title: "ID", value: (one) => one.id },
      { title: "NAMESPACE", value: (one) => one.namespace },
      { title: "URL", value: (one) => one.url, cut: true },
      { title: "QUEUES", value: (one) => one.queues.join(",") || "*", cut: true },
      { title: "MODE", value: (one) => one.mode, wide: true },
      { title: "GROUP", value: (one) => one.group, wide: true },
      { title: "API", value: (one) => one.api, wide: true },
      { title: "CREATED BY", value: (one) => subscriberText(one.created_by) },
      { title: "RENEWED BY", value: (one) => subscriberText(one.renewed_by), wide: true },
      { title: "EXPIRES", value: (one) => session.time(one.expires_at) },
    ],
  }),
});

export const subscriptionGroup: CommandGroup = {
  name: "subscription",
  summary: "notify workers over HTTP when jobs become available (experimental)",
  subcommands: [listSubscriptions],
};
