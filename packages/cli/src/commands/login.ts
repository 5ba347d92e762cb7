import { type CommandSpec, type Flags, text } from "../command.js";
import { type ContextEntry, readContextFile, unknownContext, writeContextFile } from "../contexts.js";
import { exitCodes, Failure, ServerRefusal, usageFailure } from "../failure.js";
import type { Session } from "../session.js";
import { Provider } from "../sso/provider.js";
import { keepSignIn, readSignIns, signInsPath } from "../sso/sign-ins.js";
import type { WhoAmI } from "./whoami.js";

export const login: CommandSpec = {
  name: "login",
  group: "Access",
  summary: "sign in with a key or with your identity provider, and keep it in a context",
  client: true,
  examples: ["corvo login --api-key k1", "corvo login --api-key k1 --as prod", "corvo login --api-key k1 -q"],
  flags: [
    { flags: "--sso", description: "sign in with the identity provider of the server, in a browser on any machine" },
    { flags: "--as <context>", description: "name of the context; default: the one in use, else default" },
  ],
  notes: [
    "Without --sso, --api-key and CORVO_API_KEY it asks for a key. Keys and sign-ins are kept in files that only you can read.",
  ],
  run: (session, _args, flags) =>
    flags.sso === true ? signInWithProvider(session, flags) : signInWithKey(session, flags),
};

async function signInWithKey(session: Session, flags: Flags): Promise<void> {
  const key = session.flags.apiKey || session.io.env.CORVO_API_KEY || (await askKey(session));
  await finish(session, flags, { "X-API-Key": key }, { api_key: key });
}

async function askKey(session: Session): Promise<string> {
  const key = session.canAsk ? (await session.io.ask("Key: ")).trim() : "";
  if (key === "") throw usageFailure("no key was given", "--api-key, CORVO_API_KEY, or type it on a terminal");
  return key;
}

async function signInWithProvider(session: Session, flags: Flags): Promise<void> {
  const { client, io } = session;
  const { issuer_url: issuer, client_id: clientId, scopes } = await providerOf(session);
  const signIn = await (await Provider.find(io, issuer, clientId)).signIn(scopes);
  await finish(session, flags, { Authorization: `Bearer ${signIn.id_token}` }, {});
  await io.exclusively(signInsPath(io)!, () => keepSignIn(io, client.servers, signIn));
  if (session.flags.apiKey || io.env.CORVO_API_KEY)
    session.hint("CORVO_API_KEY is set, and commands use it instead of this sign-in: unset CORVO_API_KEY");
}

interface ProviderAnswer {
  issuer_url: string;
  client_id: string;
  scopes: string;
}

async function providerOf({ client }: Session): Promise<ProviderAnswer> {
  const answer = await client.call("GET", "/api/v1/auth/provider", { anonymous: true }).catch((error: unknown) => {
    if (error instanceof ServerRefusal && error.status === 404) return undefined; // Corvo v0.3
    throw error;
  });
  const provider = answer && (JSON.parse(answer.text) as ProviderAnswer);
  if (provider?.issuer_url) return provider;
  throw new Failure(exitCodes.failed, `${client.server} has no identity provider`, {
    hint: "sign in with a key: corvo login   ·   an admin sets a provider: corvo server --oidc-issuer-url URL --oidc-client-id ID",
  });
}

/** Asks the server who that is, and keeps server and credential in a context. */
async function finish(
  session: Session,
  flags: Flags,
  headers: Readonly<Record<string, string>>,
  credential: Pick<ContextEntry, "api_key">,
): Promise<void> {
  const answer = await session.client.call("GET", "/api/v1/auth/whoami", { anonymous: true, headers });
  const who = JSON.parse(answer.text) as WhoAmI;
  const file = await readContextFile(session.io);
  const name = text(flags, "as") ?? session.context?.name ?? file.current ?? "default";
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
  session.wrote(
    answer,
    who.principal,
    `Signed in to ${session.client.server} as ${who.principal} (${who.role}); kept in context ${name}`,
  );
}

export const logout: CommandSpec = {
  name: "logout",
  group: "Access",
  summary: "forget the key of a context, and the sign-in with the identity provider",
  client: true,
  examples: ["corvo logout", "corvo logout -q", "corvo logout --color never"],
  async run(session) {
    const { io } = session;
    const file = await readContextFile(io);
    const name = session.context?.name ?? (session.flags.server ? undefined : file.current);
    const ended = await endSignIn(session);
    if (name === undefined) return session.did(ended ? `Signed out of ${session.client.server}` : "No key was kept");
    const entry = file.contexts[name];
    if (entry === undefined) throw unknownContext(name, Object.keys(file.contexts));
    const { api_key: _, api_key_command: __, ...rest } = entry;
    await writeContextFile(io, { ...file, contexts: { ...file.contexts, [name]: rest } });
    session.did(`Signed out of context ${name}`);
  },
};

/** False: there was no sign-in with the provider of this server. */
async function endSignIn(session: Session): Promise<boolean> {
  const { io, client } = session;
  const signIn = (await readSignIns(io))[client.server];
  if (signIn === undefined) return false;
  await io.exclusively(signInsPath(io)!, () => keepSignIn(io, client.servers, undefined));
  try {
    await (await Provider.find(io, signIn.issuer, signIn.client_id)).revoke(signIn);
  } catch (error) {
    session.hint(`the provider does not know that you signed out: ${(error as Error).message}`);
  }
  return true;
}
