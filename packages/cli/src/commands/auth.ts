import type { AnyCommand } from "../command.js";
import { auditLog } from "./audit.js";
import { keysGroup } from "./keys.js";
import { login, logout } from "./login.js";
import { namespacesGroup } from "./namespaces.js";
import { rolesGroup } from "./roles.js";
import { authGroup, whoami } from "./whoami.js";

/** Keys, roles, namespaces, audit. */
export const authCommands: readonly AnyCommand[] = [
  ...[keysGroup, rolesGroup, namespacesGroup, authGroup],
  ...[whoami, login, logout, auditLog],
];
