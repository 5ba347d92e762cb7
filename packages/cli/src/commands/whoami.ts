// `corvo whoami` and `corvo auth status` show the caller's identity and whether authentication is on.

import type { CommandSpec } from "../core/command.js";
import { ServerError } from "../core/failure.js";
import { printOne } from "../output/listing.js";
import { isPlain } from "../output/pages.js";

export const whoami: CommandSpec = {
  name: "whoami",
  summary: "show your identity, role and namespace",
  examples: ["corvo whoami", "corvo whoami --capabilities"],
  flags: [{ flags: "--capabilities", description: "list every API method and whether you are allowed to call it" }],
  async run(session, _args, flags) {
    const response = await session.client.call("whoAmI");
    const who = response.body;
    printOne(session, response, who.principal, () => {
      session.line(
        `${who.principal} (${[who.role, ...who.roles].join(", ")}) in namespace ${who.namespace}${who.queue_scope ? `, queues ${who.queue_scope}` : ""}`,
      );
      if (who.open)
        session.line("Authentication is off. To turn it on, create an API key: corvo key create admin --role admin");
      if (flags.capabilities !== true) return;
      for (const one of who.capabilities)
        session.line(`${one.allowed ? "yes" : "no "}  ${one.permission}  ${one.rest ?? one.method}`);
    });
  },
};

export const authStatus: CommandSpec = {
  name: "status",
  summary: "show whether authentication is on",
  examples: ["corvo auth status"],
  async run(session) {
    const response = await session.client.call("getAuthStatus").catch((error) => {
      if (!(error instanceof ServerError) || error.status !== 401 || !isPlain(session)) throw error;
      session.line(`Authentication is on: every request needs an API key (${error.message})`);
    });
    if (!response) return;
    const { open, admin_password_set: password } = response.body;
    printOne(session, response, open ? "open" : "closed", () =>
      session.line(
        open
          ? "Authentication is off: corvo doctor says which clients have admin access"
          : `Authentication is on: every request needs an API key${password ? " or the admin password" : ""}`,
      ),
    );
  },
};
