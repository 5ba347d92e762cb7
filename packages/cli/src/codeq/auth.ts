import { CodeqError, post } from "./client.js";
import type { Settings } from "./profile.js";

export interface SignInFlags {
  email?: string;
  password?: string;
  audience: string;
  tenantId?: string;
  scope?: string[];
  exchange: boolean;
}

/** Signs in at the identity service, and exchanges its token for one that codeQ accepts. */
export async function signIn(
  settings: Pick<Settings, "iamBaseUrl" | "iamApiKey">,
  flags: SignInFlags,
): Promise<string> {
  const { email, password, audience, tenantId, scope: scopes, exchange } = flags;
  if (!email || !password) throw new CodeqError("--email and --password are required");
  const { idToken } = await ask(settings, "signInWithPassword", { email, password });
  if (!idToken) throw new CodeqError("the identity service sent no idToken");
  if (!exchange) return idToken;
  const { accessToken } = await ask(settings, "token/exchange", { idToken, audience, tenantId, scopes });
  if (!accessToken) throw new CodeqError("the identity service sent no accessToken");
  return accessToken;
}

async function ask(
  { iamBaseUrl, iamApiKey }: Pick<Settings, "iamBaseUrl" | "iamApiKey">,
  path: string,
  body: object,
): Promise<Partial<Record<"idToken" | "accessToken", string>>> {
  const url = `${iamBaseUrl}/${path}?key=${encodeURIComponent(iamApiKey)}`;
  const headers = { "Content-Type": "application/json" };
  const { status, text } = await post(url, { method: "POST", headers, body: JSON.stringify(body) });
  if (status !== 200) throw new CodeqError(`${path} failed: ${status} ${text.slice(0, 200)}`);
  return JSON.parse(text) as Record<string, string>;
}
