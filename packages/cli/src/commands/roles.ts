// `corvo role` manages custom roles and their permissions.

import type { Permission } from "@corvo/gen/corvo/rest-types.js";
import type { CommandGroup } from "../core/command.js";
import { ServerError, usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { rpcCommand } from "./rpc-command.js";

const listRoles = rpcCommand("listRoles", {
  command: "list",
  summary: "list the custom roles",
  examples: ["corvo role list"],
  notes: ["The built-in roles are readonly, worker, app, on-call, operator and admin."],
  table: (session) => ({
    empty: "No custom roles; the built-in ones are readonly, worker, app, on-call, operator and admin",
    columns: [
      { title: "ROLE", value: (role) => role.name },
      { title: "CHANGED", value: (role) => session.time(role.updated_at ?? role.created_at) },
      {
        title: "ALLOWS",
        value: ({ permissions, hide_data }) =>
          permissions.map((one) => `${one.resource}:${one.actions?.join("+")}`).join(" ") +
          (hide_data ? " (hides data)" : ""),
      },
    ],
  }),
});

const setRole = rpcCommand("setRole", {
  command: "set <name>",
  summary: "create a custom role, or change its permissions",
  examples: [
    "corvo role set pauser --allow queues:pause+resume",
    "corvo role set triage --allow jobs:read+retry+cancel --allow queues:read",
    "corvo role set support --allow '*:read' --hide-data true",
    "corvo role set looker --allow '*:read' -o json",
  ],
  notes: [
    "Run corvo whoami --capabilities to see which permission each API method requires. The write action includes every action except read. You can only grant permissions that you have yourself.",
  ],
  overrides: {
    permissions: {
      flag: "allow <resource:actions>",
      description:
        "permission to grant, for example queues:pause+resume; use * for all resources (can be repeated; required)",
      parse(given) {
        const [, resource, actions] = /^([^:]+):(.+)$/s.exec(given) ?? [];
        if (actions !== undefined) return { resource, actions: actions.split("+") };
        throw usageFailure(`--allow "${given}" must be resource:action`, "for example --allow queues:pause+resume");
      },
    },
  },
  extraFlags: [{ flags: "--reset", description: "remove the role's permissions that you leave out" }],
  async prepare({ session, request, flags }) {
    if (!flags.reset) await rejectLostGrants(session, String(request.name), request.permissions as Permission[]);
    for (const one of await unknownGrants(session, request.permissions as Required<Permission>[]))
      session.note(
        `note: no API method uses the permission ${one}; list the valid permissions with corvo whoami --capabilities`,
      );
  },
  success: (_, { request }) => `Role ${request.name} set`,
});

/** A permission that is left out is not kept by default, because someone who narrows a role must not believe that it has worked. */
async function rejectLostGrants(session: Session, name: string, permissions: Permission[]): Promise<void> {
  const grants = (list: Permission[]) =>
    list.flatMap((one) => one.actions?.map((action) => `${one.resource}:${action}`));
  const role = (await session.client.call("listRoles")).body.find((one) => one.name === name);
  const lost = grants(role?.permissions ?? []).filter((grant) => !grants(permissions).includes(grant));
  if (lost.length > 0)
    throw usageFailure(
      `the role ${name} would lose ${lost.join(", ")}`,
      "keep them with --allow, or remove them with --reset",
    );
}

/**
 * Returns the permissions that no API method uses, which are typos or belong to a newer server. Returns none if the
 * server does not list its permissions.
 */
async function unknownGrants(session: Session, permissions: Required<Permission>[]): Promise<string[]> {
  const who = await session.client.call("whoAmI").catch((error) => {
    if (error instanceof ServerError) return undefined;
    throw error;
  });
  const known = (who?.body.capabilities ?? []).map(({ permission }) => permission.split(":"));
  const isResource = (given: string, there: string): boolean =>
    given === "*" || given === there || (given.endsWith("*") && there.startsWith(given.slice(0, -1)));
  const isAction = (given: string, there: string): boolean =>
    given === "*" || given === there || (given === "write" && there !== "read");
  const fits = (resource: string, action: string): boolean =>
    known.some(([r, a]) => isResource(resource, r) && isAction(action, a));
  const pairs = permissions.flatMap(({ resource, actions }) => actions.map((action) => [resource, action] as const));
  return known.length === 0
    ? []
    : pairs.filter(([resource, action]) => !fits(resource, action)).map((pair) => pair.join(":"));
}

export const roleGroup: CommandGroup = {
  name: "role",
  summary: "manage custom roles",
  subcommands: [listRoles, setRole],
};
