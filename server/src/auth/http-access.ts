// Defines the access rules of the HTTP routes that are not RPCs. The rules of RPCs are declared in the protos.

import { OutputService } from "@corvo/gen/corvo/v1/output_pb.js";
import { type Access, accessOf, builtInRoles, Caller, restExtensions, Scope } from "@corvo/transport";

/** An access rule that does not need to belong to an RPC method. */
export type HttpAccess = Omit<Access, "method">;

export const eventsRoute = "/api/v1/events";
export const bulkProgressRoute = "/api/v1/bulk/{id}/progress";
export const outputRoute = "/api/v1/jobs/{job_id}/output";

const readersOfAll: HttpAccess = {
  resource: "",
  action: "read",
  caller: Caller.reader,
  scope: Scope.cluster,
  cost: undefined,
  unlimited: false,
  audited: false,
  needsData: false,
  roles: ["readonly", "on-call", "operator", "admin"],
};

/** The permission to read users' data, such as payloads. It belongs to no single route. */
export const dataAccess: HttpAccess = {
  ...readersOfAll,
  resource: "data",
  caller: Caller.known,
  scope: Scope.none,
  needsData: true,
  roles: builtInRoles.filter((role) => role !== "on-call"),
};

const publicRoutes = new Set(["/api/v1/info"]);
const rules = new Map<string, HttpAccess>([
  [eventsRoute, { ...readersOfAll, resource: "events", scope: Scope.namespace, roles: [...readersOfAll.roles, "app"] }],
  [outputRoute, accessOf(OutputService.method.readOutput, restExtensions)],
  [bulkProgressRoute, { ...readersOfAll, resource: "bulk", scope: Scope.namespace }],
]);

/** Returns one access rule for each distinct permission that the non-RPC HTTP routes require. */
export function httpAccesses(): HttpAccess[] {
  return [eventsRoute, bulkProgressRoute, "/api/v1/metrics", "/debug"].map((one) => httpAccess(one)!);
}

/**
 * Returns a route's access rule, or undefined if the route is public. `route` is the path with placeholders instead of
 * IDs.
 */
export function httpAccess(route: string): HttpAccess | undefined {
  if (publicRoutes.has(route)) return undefined;
  let rule = rules.get(route);
  if (rule === undefined) {
    const resource = route.split("/").find((part) => part !== "" && part !== "api" && part !== "v1") ?? "";
    rules.set(route, (rule = { ...readersOfAll, resource }));
  }
  return rule;
}
