/** Checks bearer tokens. Safe to call for each request: keys are cached. */
export interface TokenVerifier {
  /**
   * Returns what a valid token says.
   * @param mayWait False: throws VerifierUnavailable instead of waiting for the provider. Default: true.
   * @throws TokenRefused if the token is not valid: the caller is not authenticated (401).
   * @throws VerifierUnavailable if the provider's keys cannot be read: try again later (503).
   */
  verify(token: string, mayWait?: boolean): Promise<VerifiedToken>;
}

/** A token whose signature, issuer, audience and times were checked. */
export interface VerifiedToken {
  /** Claim `iss`; empty for static tokens. */
  issuer: string;
  /** Claim `sub`; never empty. */
  subject: string;
  /** From the claims `scope`, `scopes` and `scp`: texts separated by spaces, or lists. */
  scopes: readonly string[];
  claims: Readonly<Record<string, unknown>>;
  /** Unix milliseconds. Undefined: the token does not expire. */
  expiresMs: number | undefined;
}

/** The message says why, and never contains the token. */
export class TokenRefused extends Error {
  override name = "TokenRefused";

  constructor(
    message: string,
    /** True: the provider has signed the token, so it is no forgery, but expired or made for another audience. */
    readonly signed = false,
  ) {
    super(message);
  }
}

/** The provider's keys cannot be read, and there are no usable older ones. */
export class VerifierUnavailable extends Error {
  override name = "VerifierUnavailable";
}

/** Scopes of a token, in all forms that providers use. */
export function scopesOf(claims: Readonly<Record<string, unknown>>): string[] {
  const scopes = [claims.scope, claims.scopes, claims.scp].flatMap((claim) =>
    typeof claim === "string" ? claim.split(" ") : Array.isArray(claim) ? claim : [],
  );
  return [...new Set(scopes.filter((scope): scope is string => typeof scope === "string" && scope !== ""))];
}
