// Builds the token verifiers that the codeQ settings describe.

import { createHash, timingSafeEqual } from "node:crypto";
import { JwksVerifier, TokenRejected, type TokenVerifier, type VerifiedToken } from "@corvo/identity";
import type { ProviderSettings } from "../config/codeq/settings.js";

/** Returns the verifier for one authentication provider in the codeQ settings. */
export function verifierOf(provider: ProviderSettings, nowMs: () => number): TokenVerifier {
  switch (provider.type) {
    case "static":
      return new StaticVerifier(provider);
    case "jwks":
      return new JwksVerifier({
        jwksUrl: provider.jwksUrl,
        issuers: [provider.issuer],
        audiences: provider.audience === "" ? [] : [provider.audience],
        algorithms: ["RS256", "RS384", "RS512"],
        clockSkewMs: provider.clockSkewMs,
        timeoutMs: provider.timeoutMs,
        nowMs,
      });
    case "multi":
      return new AnyOf(provider.providers.map((one) => verifierOf(one, nowMs)));
  }
}

/** Returns the static tokens that a provider's settings contain. */
export function staticTokensOf(provider: ProviderSettings | undefined): string[] {
  if (provider?.type === "multi") return provider.providers.flatMap(staticTokensOf);
  return provider?.type === "static" ? [provider.token] : [];
}

/** Accepts the one fixed token that the settings contain. */
class StaticVerifier implements TokenVerifier {
  private readonly digest: Buffer;

  constructor(private readonly settings: Extract<ProviderSettings, { type: "static" }>) {
    this.digest = digestOf(settings.token);
  }

  async verify(token: string): Promise<VerifiedToken> {
    if (!timingSafeEqual(digestOf(token), this.digest)) throw new TokenRejected("invalid token");
    const { subject, scopes, eventTypes, claims } = this.settings;
    return { issuer: "", subject, scopes, claims: { ...claims, eventTypes }, expiresMs: undefined };
  }
}

/**
 * Accepts a token if any of several verifiers accepts it. If no verifier accepts the token and at least one verifier is
 * unavailable, it throws that verifier's error instead of rejecting the token.
 */
class AnyOf implements TokenVerifier {
  constructor(private readonly verifiers: readonly TokenVerifier[]) {}

  async verify(token: string, mayWait?: boolean): Promise<VerifiedToken> {
    let last: unknown = new TokenRejected("invalid token");
    for (const verifier of this.verifiers) {
      try {
        return await verifier.verify(token, mayWait);
      } catch (cause) {
        if (last instanceof TokenRejected) last = cause;
      }
    }
    throw last;
  }
}

function digestOf(token: string): Buffer {
  return createHash("sha256").update(token).digest();
}
