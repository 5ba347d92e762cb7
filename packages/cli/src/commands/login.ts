// `corvo login` and `corvo logout` save and delete credentials, either an API key or a single sign-on session.

import type { GetIdentityProviderResponse } from "@corvo/gen/corvo/rest-types.js";
import { type CommandSpec, type Flags, flagValue } from "../core/command.js";
import { type ContextEntry, readContextFile, unknownContext, writeContextFile } from "../core/contexts.js";
import { exitCodes, Failure, usageFailure } from "../core/failure.js";
import { Provider } from "../core/identity-provider.js";
import type { Session } from "../core/session.js";
import { bearerTokenOf, readSignIns, saveSignIn, signInsPath } from "../core/sign-ins.js";

export const login: CommandSpec = {
  name: "login",
  summary: "sign in with an API key or single sign-on, and save the credentials",
  examples: ["corvo login --api-key k1", "corvo login --api-key k1 --as prod"],
  flags: [
    {
      flags: "--sso",
      description: "sign in through the server's identity provider; you can use a browser on any machine",
    },
    {
      flags: "--as <context>",
      description: 'context in which to save the credentials (default: the current context, or "default")',
    },
  ],
  notes: [
    "If you pass neither --sso nor --api-key, and CORVO_API_KEY is not set, you are prompted for a key. Credentials are saved in files that only you can read.",
  ],
  run: (session, _args, flags) =>
    flags.sso === true ? signInWithProvider(session, flags) : signInWithKey(session, flags),
};

async function signInWithKey(session: Session, flags: Flags): Promise<void> {
  const key = (session.flags.apiKey || session.io.env.CORVO_API_KEY)?.trim() || (await askKey(session));
  await saveCredential(session, flags, { "X-API-Key": key }, { api_key: key });
}

async function askKey(session: Session): Promise<string> {
  const key = session.canAsk ? (await session.io.ask("Key: ")).trim() : "";
  if (key === "")
    throw usageFailure(
      "no API key was provided",
      "pass --api-key, set CORVO_API_KEY, or run this command on a terminal to be prompted",
    );
  return key;
}

async function signInWithProvider(session: Session, flags: Flags): Promise<void> {
  const { client, io } = session;
  const { issuer_url: issuer, client_id: clientId, scopes, claims } = await providerOf(session);
  const signIn = await (await Provider.find(io, issuer, clientId)).signIn(scopes, claims);
  await saveCredential(session, flags, { Authorization: `Bearer ${bearerTokenOf(signIn)}` }, {});
  await io.exclusively(signInsPath(io)!, () => saveSignIn(io, client.servers, signIn));
  if (session.flags.apiKey || io.env.CORVO_API_KEY)
    session.hint("CORVO_API_KEY is set, and commands use it instead of this sign-in: unset CORVO_API_KEY");
}

async function providerOf({ client }: Session): Promise<GetIdentityProviderResponse> {
  const { body: provider } = await client.call("getIdentityProvider", {}, { anonymous: true });
  if (provider.issuer_url) return provider;
  throw new Failure(exitCodes.failed, `${client.server} has no identity provider`, {
    hint: "sign in with an API key (corvo login), or ask an admin to start the server with --oidc-issuer-url and --oidc-client-id",
  });
}

/** Verifies the credential with the server, and saves both in a context. */
async function saveCredential(
  session: Session,
  flags: Flags,
  headers: Readonly<Record<string, string>>,
  credential: Pick<ContextEntry, "api_key">,
): Promise<void> {
  const response = await session.client.call("whoAmI", {}, { anonymous: true, headers });
  const who = response.body;
  const file = await readContextFile(session.io);
  const name = flagValue(flags, "as") ?? session.context?.name ?? file.current ?? "default";
  const { api_key: _, api_key_command: __, ...entry } = file.contexts[name] ?? {};
  await writeContextFile(session.io, {
    ...file,
    current: name,
    previous: file.current === name ? file.previous : file.current,
    contexts: {
      ...file.contexts,
      [name]: { ...entry, server: entry.server ?? session.client.server, ...credential },
    },
  });
  session.printChange(
    response,
    who.principal,
    `Signed in to ${session.client.server} as ${who.principal} (${who.role}); saved in context ${name}`,
  );
}

export const logout: CommandSpec = {
  name: "logout",
  summary: "sign out and delete the saved credentials",
  examples: ["corvo logout"],
  async run(session) {
    const { io } = session;
    const file = await readContextFile(io);
    const name = session.context?.name ?? (session.flags.server ? undefined : file.current);
    const ended = await endSignIn(session);
    if (name === undefined)
      return session.success(ended ? `Signed out of ${session.client.server}` : "No credentials were saved");
    const entry = file.contexts[name];
    if (entry === undefined) throw unknownContext(name, Object.keys(file.contexts));
    const { api_key: _, api_key_command: __, ...rest } = entry;
    await writeContextFile(io, { ...file, contexts: { ...file.contexts, [name]: rest } });
    session.success(`Signed out of context ${name}`);
  },
};

/**
 * Deletes the saved sign-in and revokes it at the provider. Returns false if the user was not signed in to this server.
 */
async function endSignIn(session: Session): Promise<boolean> {
  const { io, client } = session;
  const signIn = (await readSignIns(io))[client.server];
  if (signIn === undefined) return false;
  await io.exclusively(signInsPath(io)!, () => saveSignIn(io, client.servers, undefined));
  try {
    await (await Provider.find(io, signIn.issuer, signIn.client_id)).revoke(signIn);
  } catch (error) {
    session.hint(
      `you are signed out locally, but the identity provider could not be notified: ${(error as Error).message}`,
    );
  }
  return true;
}
