// The entry point `@corvo/sdk/admin`, which has the option and result types of the administrative calls. The calls
// themselves are methods of the client, so this entry point has no code.
export type * from "./admin-types.gen.js";
export type { Access, BudgetLimits, BudgetOptions, BudgetScope, Budgets, CallerIdentity } from "./call-groups.js";
export type { Agents, Limits, Webhooks } from "./calls.gen.js";
export type { RestoreOptions } from "./client.js";
export type { BulkOptions, PageOptions, Search } from "./search.js";
