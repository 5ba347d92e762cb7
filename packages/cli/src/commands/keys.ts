// `corvo key` creates, lists and revokes API keys, and assigns roles to them.

import type { ApiKey } from "@corvo/gen/corvo/rest-types.js";
import { type CommandGroup, type CommandSpec, flagValue, requestIdFlag } from "../core/command.js";
import { exitCodes, Failure, ServerError } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { parseChoice, rejectTogether } from "../input/values.js";
import { type Invocation, rpcCommand } from "./rpc-command.js";

const builtInRoles = ["readonly", "worker", "app", "on-call", "operator", "admin"];

const rolesOf = ({ role, roles = [] }: ApiKey): string => [role, ...roles].join(", ");

const listKeys = rpcCommand("listApiKeys", {
  command: "list",
  summary: "list API keys, without their secrets",
  examples: ["corvo key list"],
  table: (session) => ({
    name: (key) => key.key_hash,
    empty: "No keys. Create the first: corvo key create admin --role admin",
    columns: [
      { title: "NAME", value: (key) => key.name },
      { title: "ROLE", value: rolesOf },
      { title: "NAMESPACE", value: (key) => key.namespace },
      { title: "QUEUES", value: (key) => key.queue_scope || "*" },
      {
        title: "STATE",
        value: (key) => (key.enabled ? "enabled" : "disabled"),
        paint: (shown, key) => (key.enabled ? shown : session.colors.yellow(shown)),
      },
      { title: "USED", value: (key) => session.time(key.last_used_at) },
      { title: "EXPIRES", value: (key) => key.expires_at },
      { title: "CREATED", value: (key) => session.time(key.created_at), wide: true },
      { title: "KEY_HASH", value: (key) => key.key_hash },
    ],
  }),
});

const createKey = rpcCommand("setApiKey", {
  command: "create <name>",
  summary: "create an API key and print its secret, which is shown only once",
  examples: [
    "corvo key create mail-worker --role worker --queues 'emails.*'",
    "corvo key create ci --expires-at 2030-01-01T00:00:00Z -o json",
    "corvo key create ops --role operator",
  ],
  notes: [
    "Creating the first enabled key turns authentication on permanently, so that key must have the admin role. You can also turn authentication on by starting the server with CORVO_ADMIN_PASSWORD.",
    "With the --key of an existing key, this command changes the name and the settings that you pass, and keeps all others.",
  ],
  omit: ["enabled"],
  overrides: {
    queue_scope: "queues <patterns>",
    namespace: "in-namespace <name>",
    role: {
      flag: "role <role>",
      description:
        "the key's role: readonly, worker, app, on-call, operator, admin or a custom role (default: readonly)",
    },
  },
  extraFlags: [
    { flags: "--disabled", description: "disable the key, so that the server rejects its requests" },
    { flags: "--enabled", description: "enable a disabled key again" },
  ],
  async prepare({ session, request, flags }) {
    await checkRole(session, flagValue(flags, "role"));
    rejectTogether(flags, "enabled", "disabled");
    if (flags.enabled || flags.disabled) request.enabled = !flags.disabled;
  },
  name: ({ api_key: key }) => key,
  success: ({ api_key: key }) => key,
  after({ api_key: key }, { session, request }) {
    if (session.output === "table" && session.io.stdoutIsTty)
      session.hint("save this key now, because it cannot be shown again");
    if (session.client.hasKey || request.role !== "admin" || request.enabled === false) return;
    const shown = session.io.stdoutIsTty ? key : "KEY"; // A script's standard error may end up in a log.
    session.note(`Authentication is now on, so every request needs a key: export CORVO_API_KEY=${shown}`);
    session.note(`To save the key for future sessions: corvo login --api-key ${shown}`);
  },
});

/**
 * Rejects an unknown role, because a key with that role would have no permissions. Skips the check if the caller cannot
 * list roles.
 */
async function checkRole(session: Session, role: string | undefined): Promise<void> {
  if (role === undefined || builtInRoles.includes(role)) return;
  try {
    const custom = (await session.client.call("listRoles")).body;
    parseChoice("--role", role, [...builtInRoles, ...custom.map((one) => one.name)]);
  } catch (error) {
    if (!(error instanceof ServerError)) throw error;
  }
}

async function allKeys(session: Session): Promise<ApiKey[]> {
  return (await session.client.call("listApiKeys")).body;
}

const generatedKey = /^corvo_[\w-]{43}$/;

/** Finds a key's hash from its hash, name or secret. `known` is true if the key was found in the list of keys. */
async function resolveKey(
  session: Session,
  given: string,
): Promise<{ hash: string; known: boolean; keys: readonly ApiKey[] }> {
  const keys = await allKeys(session);
  if (keys.some((key) => key.key_hash === given)) return { hash: given, known: true, keys };
  // Never treat a secret as a name. Otherwise, a key named after a leaked secret would be revoked instead of the leaked
  // key.
  const named = generatedKey.test(given) ? [] : keys.filter((key) => key.name === given);
  if (named.length > 1)
    throw new Failure(exitCodes.notFound, `${named.length} keys have the name "${given}"`, {
      detail: named.map((key) => `  ${key.key_hash}  ${rolesOf(key)}  ${key.created_at}`),
      hint: "use the hash instead",
    });
  return { hash: named[0]?.key_hash ?? given, known: named.length === 1, keys };
}

/**
 * Returns true if the number of keys has not changed. A caller that can no longer list keys has revoked its own key.
 */
async function keyCountUnchanged(session: Session, before: readonly ApiKey[]): Promise<boolean> {
  try {
    return (await allKeys(session)).length === before.length;
  } catch (error) {
    if (error instanceof ServerError) return false;
    throw error;
  }
}

function keyNotFound(given: string): Failure {
  return new Failure(exitCodes.notFound, `there is no key with the name, hash or secret "${given}"`, {
    hint: "list the keys with: corvo key list",
  });
}

const revokeKey: CommandSpec = {
  name: "revoke",
  aliases: ["delete"],
  args: "<key>",
  summary: "revoke an API key and close its open connections",
  mutates: true,
  examples: ["corvo key revoke mail-worker -y", `corvo key revoke ${"0".repeat(64)} -y`],
  flags: [requestIdFlag],
  notes: [
    "Identify the key by its name (if the name is unique), by its hash from corvo key list, or by its secret.",
    "If your argument matches both the name of one key and the secret of another, nothing is revoked. The error shows both hashes, so that you can choose.",
  ],
  async run(session, [given], flags) {
    const { hash, known, keys } = await resolveKey(session, given);
    if (!(await session.confirm("Revoke this key?"))) return exitCodes.failed;
    const request = { key_hash: hash, by_name: hash === given ? undefined : given, request_id: flags.requestId };
    const response = await session.client.call("deleteApiKey", request);
    // The server reports success even if no such key exists, so only the list shows whether the secret matched a key.
    if (!known && !session.dryRun && (await keyCountUnchanged(session, keys))) throw keyNotFound(given);
    session.printChange(response, hash, "Key revoked");
  },
};

/** Replaces a key's name with its hash. It throws if the key does not exist, which the server would not report. */
async function requireKey({ session, request }: Invocation): Promise<void> {
  const { hash, known } = await resolveKey(session, String(request.key_hash));
  if (!known) throw keyNotFound(hash);
  request.key_hash = hash;
}

const keyRoles = rpcCommand("listKeyRoles", {
  command: "roles <key=key_hash>",
  summary: "list the custom roles assigned to a key",
  examples: ["corvo key roles mail-worker"],
  prepare: requireKey,
  name: ({ roles }) => roles.join("\n"),
  print: ({ roles }, session) => session.lines(roles.length === 0 ? ["No custom roles"] : roles),
});

const assignRole = rpcCommand("assignRole", {
  command: "assign <key=key_hash> <role>",
  summary: "add a custom role to a key",
  examples: ["corvo key assign mail-worker pauser"],
  async prepare(invocation) {
    await checkRole(invocation.session, String(invocation.request.role));
    await requireKey(invocation);
  },
  name: (_, { request }) => String(request.role),
  success: (_, { request }) => `Role ${request.role} assigned`,
});

const unassignRole = rpcCommand("unassignRole", {
  command: "unassign <key=key_hash> <role>",
  summary: "remove a custom role from a key",
  examples: ["corvo key unassign mail-worker pauser"],
  prepare: requireKey,
  name: (_, { request }) => String(request.role),
  success: (_, { request }) => `Role ${request.role} removed`,
});

const sqsCredentials = rpcCommand("issueSqsCredentials", {
  command: "sqs <key=key_hash>",
  summary: "print the credentials with which a client of Amazon SQS uses a key",
  examples: ["corvo key sqs mail-worker"],
  notes: ["The credentials stay the same for as long as the key exists. To replace them, create a new key."],
  prepare: requireKey,
  name: ({ access_key_id: id }) => id,
  print: ({ access_key_id: id, secret_access_key: secret }, session) =>
    session.lines([`AWS_ACCESS_KEY_ID=${id}`, `AWS_SECRET_ACCESS_KEY=${secret}`]),
});

export const keyGroup: CommandGroup = {
  name: "key",
  summary: "manage API keys",
  subcommands: [listKeys, createKey, revokeKey, keyRoles, assignRole, unassignRole, sqsCredentials],
};
