// The entry point `@corvo/sdk/admin`, which has the option and result types of the administrative calls. The calls
// themselves are methods of the client, so this entry point has no code.

export type {
  Access,
  BudgetLimits,
  BudgetOptions,
  BudgetScope,
  Budgets,
  CallerIdentity,
} from "./client/call-groups.js";
export type { RestoreOptions } from "./client/client.js";
export type { BulkOptions, PageOptions, Search } from "./client/search.js";
export type * from "./gen/admin-types.gen.js";
export type { Agents, Limits, Webhooks } from "./gen/calls.gen.js";
