// `corvo namespace` manages namespaces and their API rate limits.

import { methods } from "@corvo/gen/corvo/cli.js";
import type { Namespace, RateLimit } from "@corvo/gen/corvo/rest-types.js";
import type { CommandGroup, CommandSpec } from "../core/command.js";
import { RequestFlags } from "../input/request-flags.js";
import { printList, printOne } from "../output/listing.js";
import type { Column } from "../output/table.js";
import { byteText } from "../text/format.js";
import { declared } from "./rpc-command.js";

const shardColumns: Column<Namespace>[] = [
  { title: "SHARD", value: (one) => String(one.shard ?? "-") },
  { title: "LEADER", value: (one) => one.leader_id || "-" },
];

const listNamespaces: CommandSpec = {
  name: "list",
  summary: "list the namespaces",
  watch: true,
  list: true,
  examples: ["corvo namespace list", "corvo namespace list -o name"],
  notes: [
    "On a sharded server, the SHARD column shows which shard stores each namespace, and LEADER shows that shard's leader.",
  ],
  async run(session) {
    const response = await session.client.call("listNamespaces");
    const isSharded = response.body.some((one) => one.shard !== undefined);
    printList<Namespace>(session, response, {
      empty: "",
      columns: [
        { title: "NAMESPACE", value: (one) => one.name },
        ...(isSharded ? shardColumns : []),
        { title: "CREATED", value: (one) => (one.created_at.startsWith("1970") ? "-" : session.time(one.created_at)) },
        { title: "MEMORY", value: (one) => byteText(one.memory_bytes ?? 0), right: true },
        { title: "LIMITS", value: (one) => limitsText(one.rate_limit) },
      ],
    });
  },
};

function limitsText(limits: RateLimit | undefined): string {
  const shown = Object.entries(limits ?? {}).filter(([name]) => name !== "using_defaults");
  return shown.map(([name, value]) => `${name}=${value}`).join(" ") || "-";
}

const limitFlags = new RequestFlags(methods.setNamespaceRateLimit.fields, { omit: ["name", "keep_others"] });

const limitNamespace: CommandSpec = {
  name: "rate-limit",
  args: "<name>",
  summary: "show or set the API rate limits for a namespace's keys",
  mutates: true,
  examples: [
    "corvo namespace rate-limit acme",
    "corvo namespace rate-limit acme --write-rps 100 --write-burst 200",
    "corvo namespace rate-limit acme --clear",
  ],
  flags: [
    ...limitFlags.specs,
    { flags: "--clear", description: "remove the namespace's limits, so that the server's defaults apply" },
  ],
  notes: [
    "Without flags, this command shows the current limits. Limits that you do not pass stay as they are. Limits that were never set come from the server's configuration, where rate limiting is off by default. If you set only a rate or only a burst, the other value comes from the server's flags.",
  ],
  async run(session, [name], flags) {
    const limits = await limitFlags.read(session, flags);
    if (Object.keys(limits).length === 0 && flags.clear !== true) {
      const current = await session.client.call("getNamespaceRateLimit", { name });
      const text = current.body.using_defaults ? "The server's limits apply" : limitsText(current.body);
      return printOne(session, current, name, () => session.line(text));
    }
    const request = { name, ...limits, keep_others: flags.clear ? undefined : true };
    const response = await session.client.call("setNamespaceRateLimit", request);
    session.printChange(response, name, `Limits of ${name} updated`);
  },
};

export const namespaceGroup: CommandGroup = {
  name: "namespace",
  summary: "manage namespaces and their rate limits",
  subcommands: [listNamespaces, declared("namespace create"), declared("namespace delete"), limitNamespace],
};
