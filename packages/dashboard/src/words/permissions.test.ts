import { expect, it } from "vitest";
import { grantsOf, grantText, permissionsOf, resourcesOf } from "./permissions.js";

const resources = resourcesOf(["queues:read", "queues:resume", "queues:pause", "jobs:read", "audit-logs:read"]);

it("lists what roles can allow", () => {
  expect(resources).toEqual([
    { name: "audit-logs", actions: ["read"] },
    { name: "jobs", actions: ["read"] },
    { name: "queues", actions: ["read", "write", "pause", "resume"] },
  ]);
});

it("turns the permissions of a role into single grants, and back", () => {
  const grants = grantsOf(
    [
      { resource: "*", actions: ["read"] },
      { resource: "queues", actions: ["pause"] },
    ],
    resources,
  );
  expect([...grants].sort()).toEqual(["audit-logs:read", "jobs:read", "queues:pause", "queues:read"]);
  expect(permissionsOf(grants, resources).map(grantText)).toEqual([
    "audit-logs:read",
    "jobs:read",
    "queues:read+pause",
  ]);
  expect(permissionsOf(new Set(["queues:write", "queues:pause"]), resources).map(grantText)).toEqual(["queues:write"]);
});
