// Authenticates users through an OpenID Connect provider or a SAML proxy, and picks up changes to the single sign-on
// settings at run time.

import { hash } from "node:crypto";
import type { BlockList } from "node:net";
import { fromBinary } from "@bufbuild/protobuf";
import type { Engine } from "@corvo/engine";

import { SetSsoSettingsRequestSchema } from "@corvo/gen/corvo/v1/auth_pb.js";
import type { VerifiedToken } from "@corvo/identity";
import { type RpcError, rejected } from "@corvo/transport";
import { type SsoSettings, withStored } from "../config/sso-settings.js";
import { isIn } from "../util/addresses.js";
import { credentialOf, isJwt } from "./credential.js";
import { otherOrigin } from "./page-origin.js";
import type { Identity } from "./principal.js";
import type { ProviderWaits } from "./provider-waits.js";
import type { Provider } from "./sso-provider.js";
import { type SignedIn, TokenUsers } from "./sso-token-users.js";
import { identityIn, namespaceOf, type SsoUser, samlUser } from "./sso-user.js";

type Headers = (name: string) => string | undefined;

export interface SsoOptions {
  engine: Engine;
  flags: SsoSettings;
  trustedProxies: BlockList | undefined;
  nowMs: () => number;
  waits: ProviderWaits;
}

/** Identifies the single sign-on user who sent a request. */
export class SingleSignOn {
  private version = -1;
  private stored = "";
  private marked: { settings: SsoSettings; mark: string } | undefined;
  private storedMs = 0;
  private current: SsoSettings;
  private tokens: TokenUsers | undefined;
  private readonly identities = new WeakMap<SsoUser, Map<string, Identity>>();

  constructor(private readonly options: SsoOptions) {
    this.current = options.flags;
    this.tokens = this.tokensOf(options.flags);
  }

  /**
   * The single sign-on settings in effect, which combine the flags and the stored settings. The same object is returned
   * until an admin changes the settings, so `===` detects a change.
   */
  get settings(): SsoSettings {
    const { engine, flags } = this.options;
    if (this.version === engine.authVersion) return this.current;
    this.version = engine.authVersion;
    const record = engine.ssoSettings();
    const stored = record === undefined ? "" : Buffer.from(record.bytes).toString("latin1");
    const storedMs = record?.updatedMs ?? 0;
    if (stored === this.stored && storedMs === this.storedMs) return this.current;
    this.stored = stored;
    this.storedMs = storedMs;
    this.current = withStored(flags, record && fromBinary(SetSsoSettingsRequestSchema, record.bytes));
    this.tokens = this.tokensOf(this.current);
    return this.current;
  }

  /**
   * A fingerprint of the single sign-on settings. It changes whenever the settings change, and also when an admin saves
   * the same settings again.
   */
  get mark(): string {
    const { settings } = this;
    if (this.marked?.settings !== settings)
      this.marked = { settings, mark: hash("sha256", `${JSON.stringify(settings)}${this.storedMs}`) };
    return this.marked.mark;
  }

  /** Reports whether an OpenID provider or a SAML proxy is configured. */
  get isOn(): boolean {
    return this.settings.samlHeaders || this.tokens !== undefined;
  }

  /** The OpenID provider, or undefined if none is configured. */
  get provider(): Promise<Provider> | undefined {
    return this.settings.issuer === "" ? undefined : this.tokens?.provider;
  }

  /**
   * Returns the user for a token that the identity provider has just issued. `settings` are the single sign-on settings
   * with which the token was requested. If they are no longer current, the result is an error.
   */
  userOf(token: VerifiedToken, settings: SsoSettings): SignedIn {
    return settings === this.settings && this.tokens !== undefined ? this.tokens.userOf(token) : changedConcurrently();
  }

  private tokensOf(settings: SsoSettings): TokenUsers | undefined {
    return settings.issuer === "" ? undefined : new TokenUsers(settings, this.options.nowMs, this.options.waits);
  }

  /**
   * Returns the user who sent a request, or undefined if the request has neither a provider's token nor the headers of
   * a trusted SAML proxy. A token takes precedence. The result is a promise only for a token that this node has not
   * verified yet.
   */
  find(header: Headers, peer: string): SignedIn | Promise<SignedIn> | undefined {
    const { settings, tokens } = this;
    const credential = tokens === undefined ? "" : credentialOf(header);
    if (isJwt(credential)) {
      const found = tokens!.find(credential, peer);
      return found instanceof Promise
        ? found.then((one) => (settings === this.settings ? one : changedConcurrently()))
        : found;
    }
    const person = settings.samlHeaders ? this.behindProxy(header, peer) : undefined;
    if (person === undefined) return undefined;
    if ("roles" in person) return { person, expiresAtMs: 0, settings };
    // The SAML headers were rejected. If the request also has an API key, count it as a failed attempt to guess a key.
    // Otherwise an attacker could test keys without limit, because a request with a valid key is accepted despite these
    // headers.
    return { refusal: person, isGuess: credentialOf(header) !== "" };
  }

  /** Returns a user's identity for a call. `wanted` is the namespace that the call selects, or an empty string. */
  identityOf({ person, expiresAtMs, settings }: Exclude<SignedIn, { refusal: RpcError }>, wanted: string): Identity {
    const namespace = namespaceOf(person, wanted);
    let known = this.identities.get(person);
    if (known === undefined) this.identities.set(person, (known = new Map()));
    let identity = known.get(namespace);
    if (identity === undefined) known.set(namespace, (identity = identityIn(namespace, person, expiresAtMs, settings)));
    return identity;
  }

  /**
   * Returns the user that a trusted SAML proxy has identified in the request's headers. These headers are ignored on
   * requests from other websites, because the proxy adds them to every request from the browser, much like cookies.
   */
  private behindProxy(header: Headers, peer: string): SsoUser | RpcError | undefined {
    const { trustedProxies } = this.options;
    if (trustedProxies === undefined || !isIn(trustedProxies, peer) || otherOrigin(header) !== undefined)
      return undefined;
    try {
      return samlUser(header, this.settings);
    } catch (cause) {
      return rejected("FORBIDDEN", (cause as Error).message);
    }
  }
}

function changedConcurrently(): SignedIn {
  return {
    refusal: rejected("UNAVAILABLE", "The single sign-on settings have just changed. Try again."),
    isGuess: false,
  };
}
