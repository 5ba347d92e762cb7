// Reads the codeQ settings that say how the tokens of producers and workers are verified.

import type { CodeqSettings, ProviderSettings } from "./settings.js";

export type Providers = Pick<CodeqSettings, "producer" | "worker">;

/**
 * Returns the settings for verifying the tokens of producers and of workers. Each of the two is configured by a pair of
 * codeQ settings, such as `producerAuthProvider` and `producerAuthConfig`, where the config is an object or JSON text.
 * If the pair is not set, codeQ's JWKS settings are used.
 */
export function readProviders(value: (name: string) => unknown, clockSkewMs: number, notices: string[]): Providers {
  const text = (name: string): string => String(value(name) ?? "").trim();
  const provider = (
    who: "producer" | "worker",
    usual: () => ProviderSettings | undefined,
  ): ProviderSettings | undefined => {
    const type = text(`${who}AuthProvider`);
    const config = objectOf(value(`${who}AuthConfig`));
    if (type === "" || (type === "jwks" && config === undefined)) return usual();
    const found = readProvider(type, config, clockSkewMs);
    if (found === undefined) notices.push(`codeQ's setting ${who}AuthConfig is not valid for the provider "${type}"`);
    return found ?? rejectsAll;
  };
  const service = text("identityServiceUrl").replace(/\/+$/, "");
  const producerKeys = text("identityJwksUrl") || (service && `${service}/v1/.well-known/jwks.json`);
  const workerKeys = text("workerJwksUrl");
  const jwks = (jwksUrl: string, issuer: string, audience: string): ProviderSettings | undefined => {
    if (jwksUrl === "") return undefined;
    if (issuer !== "") return { type: "jwks", jwksUrl, issuer, audience, clockSkewMs, timeoutMs: timeoutMsDefault };
    notices.push(`codeQ's settings have no issuer for ${jwksUrl}, so tokens signed with those keys are rejected`);
    return rejectsAll;
  };
  return {
    producer: provider("producer", () =>
      jwks(producerKeys, text("identityIssuer") || service, text("identityAudience")),
    ),
    worker: provider("worker", () => jwks(workerKeys, text("workerIssuer"), text("workerAudience") || "codeq-worker")),
  };
}

const timeoutMsDefault = 5000;
/** A token provider that rejects every token. It is used in place of a provider whose settings are invalid. */
const rejectsAll: ProviderSettings = { type: "multi", providers: [] };

/** Parses one provider's configuration, and returns undefined if it is invalid. */
function readProvider(type: string, config: unknown, clockSkewMs: number): ProviderSettings | undefined {
  const given = Object(config) as Record<string, unknown>;
  const text = (name: string): string => String(given[name] ?? "").trim();
  const texts = (name: string): string[] => (Array.isArray(given[name]) ? (given[name] as unknown[]).map(String) : []);
  switch (type) {
    case "static": {
      const token = typeof config === "string" ? config : text("token");
      if (token === "") return undefined;
      return {
        type,
        token,
        subject: text("subject") || "static",
        scopes: texts("scopes"),
        eventTypes: texts("eventTypes"),
        claims: { ...(text("email") !== "" && { email: text("email") }), ...(Object(given.raw) as object) },
      };
    }
    case "jwks": {
      const [jwksUrl, issuer] = [text("jwksUrl"), text("issuer")];
      if (jwksUrl === "" || issuer === "") return undefined;
      const ms = (name: string, otherwise: number): number => Number(given[name]) / 1e6 || otherwise;
      const times = { clockSkewMs: ms("clockSkew", clockSkewMs), timeoutMs: ms("httpTimeout", timeoutMsDefault) };
      return { type, jwksUrl, issuer, audience: text("audience"), ...times };
    }
    case "multi": {
      const inner = Array.isArray(given.providers) ? (given.providers as { type: string; config: unknown }[]) : [];
      const providers = inner.map((one) => readProvider(one.type, objectOf(one.config), clockSkewMs));
      const valid = providers.filter((one): one is ProviderSettings => one !== undefined && one.type !== "multi");
      return valid.length === inner.length && valid.length > 0 ? { type, providers: valid } : undefined;
    }
    default:
      return undefined;
  }
}

/** Parses a configuration that an environment variable gives as JSON. Text that is not JSON is returned unchanged. */
function objectOf(value: unknown): unknown {
  if (typeof value !== "string") return value;
  try {
    return JSON.parse(value) as unknown;
  } catch {
    return value === "" ? undefined : value;
  }
}
