// A queue's settings. The file states them as `GetQueue` shows them, and each of them has a call of its own.

import { isDeepStrictEqual } from "node:util";
import type { MethodName } from "../core/client.js";
import type { Field } from "../input/request-flags.js";
import { type Call, call, type Entry, fieldsOf, isOwnName, type Kind } from "./kind.js";

interface Setting {
  fields: readonly Field[];
  call(queue: Entry): Call;
}

function renamed(method: MethodName, inRequest: string, name: string): Field {
  return { ...fieldsOf(method).find((field) => field.name === inRequest)!, name, required: false };
}

/** A setting that is one field of one request. The server resets it if the request lacks that field. */
function single(name: string, method: MethodName, inRequest: string): Setting {
  return {
    fields: [renamed(method, inRequest, name)],
    call: (queue) => ({ method, request: { name: queue.name, [inRequest]: queue[name] } }),
  };
}

const rateLimit: Setting = {
  fields: [renamed("setThrottle", "rate", "rate_limit"), renamed("setThrottle", "window_ms", "rate_window_ms")],
  call({ name, rate_limit: rate, rate_window_ms: windowMs }) {
    if (rate === undefined && windowMs === undefined) return call("removeThrottle", { name });
    return call("setThrottle", { name, rate, window_ms: windowMs });
  },
};

const retention: Setting = {
  fields: [
    {
      name: "retention",
      kind: "object",
      help: ["How long the queue keeps its finished jobs."],
      // A period of 0 differs from the default, but a size of 0 does not.
      fields: fieldsOf("setRetention", "name", "replace").map((field) => ({
        ...field,
        optional: field.name !== "max_bytes",
      })),
    },
  ],
  call({ name, retention: wanted }) {
    if (wanted === undefined) return call("removeRetention", { name });
    // If we removed the old settings first, the server's defaults would apply in between, and could delete jobs.
    return call("setRetention", { name, ...(wanted as Entry), replace: true });
  },
};

const settings: readonly Setting[] = [
  single("max_concurrency", "setConcurrency", "max"),
  rateLimit,
  single("max_depth", "setDepthLimit", "max"),
  single("max_group_depth", "setGroupDepthLimit", "max"),
  single("ageing_ms", "setAgeing", "ageing_ms"),
  single("text_index", "setTextIndex", "enabled"),
  retention,
];

function change(wanted: Entry, stored: Entry = {}): Call[] {
  const differs = ({ name }: Field): boolean => !isDeepStrictEqual(wanted[name], stored[name]);
  return settings.filter(({ fields }) => fields.some(differs)).map((setting) => setting.call(wanted));
}

export const queues: Kind = {
  section: "queues",
  noun: "settings of queue",
  fields: [fieldsOf("getQueue")[0], ...settings.flatMap(({ fields }) => fields)],
  nameOf: ({ name }) => String(name),
  async list({ client }) {
    const { body } = await client.call("listQueues");
    return body.filter(({ name }) => isOwnName(name)).map((queue) => ({ entry: { ...queue } }));
  },
  change: (wanted, stored) => change(wanted, stored?.entry),
  removal: ({ entry }) => change({ name: entry.name }, entry),
};
