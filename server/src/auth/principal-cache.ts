// Decides whether a caller may use the namespace that it selects, and caches the result.

import { namespacePattern } from "@corvo/protocol";
import { type RpcError, rejected } from "@corvo/transport";
import { type Identity, Principal } from "./principal.js";
import { forbidden } from "./refusals.js";

/** At most this many principals are cached for one identity. Any others are created anew for each call. */
const principalsMax = 1000;

/** Caches a `Principal` object for each pair of identity and namespace, to avoid an allocation on every call. */
export class PrincipalCache {
  private readonly known = new WeakMap<Identity, Map<string, Principal>>();

  /**
   * Returns the principal for the namespace `wanted`, or an error if the identity may not use it. An empty name selects
   * the identity's own namespace.
   */
  of(identity: Identity, wanted: string): Principal | RpcError {
    const namespace = wanted === "" ? identity.namespace : wanted;
    let byNamespace = this.known.get(identity);
    if (byNamespace === undefined) this.known.set(identity, (byNamespace = new Map()));
    let own = byNamespace.get(namespace);
    if (own !== undefined && own.edition !== identity.edition) {
      byNamespace.clear();
      own = undefined;
    }
    if (namespace === identity.namespace) {
      if (own !== undefined) return own;
    } else {
      if (!new Principal(identity, identity.namespace).overAll)
        return forbidden(
          identity.credential === "sso"
            ? `${identity.name} has no role in the namespace ${namespace}. Ask an admin for access.`
            : `This API key only works in the namespace ${identity.namespace}. Select that namespace, or use another key.`,
        );
      if (own !== undefined) return own;
      if (!namespacePattern.test(namespace))
        return rejected(
          "INVALID_VALUE",
          "Invalid X-Corvo-Namespace header: use 1 to 63 lower-case letters, digits or dashes, with no dash at the start or end.",
        );
    }
    const principal = new Principal(identity, namespace);
    if (byNamespace.size < principalsMax) byNamespace.set(namespace, principal);
    return principal;
  }
}
