// The kinds of settings that a file can have, in the order in which they are applied.

import { encodedName } from "@corvo/protocol/encoded-values";
import { exitCodes, Failure } from "../core/failure.js";
import { elements, objectFields } from "../text/json.js";
import { call, type Entry, fieldsOf, isOwnName, type Kind, type Stored } from "./kind.js";
import { queues } from "./queues.js";
import { parseExactly } from "./values.js";
import { webhooks } from "./webhooks.js";

const nameOf = ({ name }: Entry): string => String(name);

const limits: Kind = {
  section: "limits",
  noun: "limit",
  fields: fieldsOf("putLimit"),
  defaults: () => ({ period_ms: 1000, breaker_failures: 5, breaker_give_up_ms: 86_400_000 }),
  sets: ["queues", "patterns"],
  nameOf,
  async list({ client }) {
    const { body } = await client.call("listLimits");
    const own = body.limits.filter(({ name }) => isOwnName(name));
    return own.map((limit) => ({ entry: { ...limit, burst: limit.burst_is_set ? limit.burst : undefined } }));
  },
  change: (wanted) => [call("putLimit", wanted)],
  removal: ({ entry: { name } }) => [call("deleteLimit", { name })],
};

const schedules: Kind = {
  section: "schedules",
  noun: "schedule",
  fields: fieldsOf("putSchedule").map((field) =>
    field.name === "job" ? { ...field, fields: fieldsOf("enqueue") } : field,
  ),
  defaults: ({ cron }) => ({
    timezone: /^\s*(?:CRON_)?TZ=(\S+)/.exec(String(cron))?.[1] ?? "UTC",
    overlap: "allow",
    catch_up: "last",
  }),
  operatorsField: "paused",
  nameOf,
  async list({ client }) {
    const found: Stored[] = [];
    let token: string | undefined;
    do {
      const { body, text } = await client.call("listSchedules", { limit: 1000, page_token: token });
      const texts = elements(objectFields(text)!.get("schedules")!)!;
      for (const [i, schedule] of body.schedules.entries()) {
        if (!isOwnName(schedule.name)) continue;
        // A file without the payloads would remove them when somebody applies it.
        if (schedule.hidden_fields)
          throw new Failure(exitCodes.notAllowed, "reading the jobs of schedules needs the permission data:read");
        const job = parseExactly(objectFields(texts[i])!.get("job")!);
        const isEncoded = Object.keys(job as object).some((name) => name.startsWith(encodedName("")));
        const encodedBy = isEncoded ? "a client with a codec has encoded its job" : undefined;
        const foreign = schedule.set ? `workers declare it in the set ${schedule.set}` : encodedBy;
        found.push({ entry: { ...schedule, job }, foreign });
      }
      token = body.next_page_token;
    } while (token);
    return found;
  },
  change: (wanted) => [call("putSchedule", wanted)],
  removal: ({ entry: { name } }) => [call("deleteSchedule", { name })],
};

const budgets: Kind = {
  section: "budgets",
  noun: "budget",
  fields: fieldsOf("setBudget", "remove_daily_usd", "remove_per_job_usd", "namespace", "all_namespaces"),
  defaults: ({ scope }) => ({ on_exceed: "hold", target: scope === "global" ? "*" : undefined }),
  nameOf: ({ scope, target }) => (scope === "global" ? "global" : `${scope} ${target}`),
  async list({ client, namespace }) {
    const { body } = await client.call("listBudgets");
    return body.filter((budget) => budget.namespace === namespace).map((budget) => ({ entry: { ...budget } }));
  },
  change: (wanted, stored) => [
    call("setBudget", {
      on_exceed: "hold",
      remove_daily_usd: stored !== undefined && wanted.daily_usd === undefined,
      remove_per_job_usd: stored !== undefined && wanted.per_job_usd === undefined,
      ...wanted,
    }),
  ],
  removal: ({ entry: { scope, target = "*" } }) => [call("deleteBudget", { scope, target })],
};

const roles: Kind = {
  section: "roles",
  noun: "role",
  fields: fieldsOf("setRole"),
  defaults: () => ({ hide_data: false }),
  nameOf,
  async list({ client, namespace }) {
    const { body } = await client.call("listRoles");
    const foreign = namespace === "default" ? undefined : "roles belong to the namespace default";
    return body.map((role) => ({ entry: { ...role }, foreign }));
  },
  change: (wanted, stored) => [call("setRole", stored?.entry.hide_data ? { hide_data: false, ...wanted } : wanted)],
  removal: ({ entry: { name } }) => [call("deleteRole", { name })],
};

/** The job of a new schedule can run at once and name a limit, so limits come first. Pruning has the opposite order. */
export const kinds: readonly Kind[] = [queues, limits, schedules, budgets, webhooks, roles];
