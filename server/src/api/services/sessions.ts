// Signs browsers in with an API key or the admin password, and signs them out. A session is a signed cookie.

import { EndSessionCommandSchema } from "@corvo/gen/corvo/internal/v1/auth_pb.js";
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { Verb } from "@corvo/protocol";
import { accessOf, type Call, RpcError, restExtensions } from "@corvo/transport";
import { cookieOf, sessionCookie } from "../../auth/credential.js";
import { otherOrigin } from "../../auth/page-origin.js";
import { Principal } from "../../auth/principal.js";
import { forbidden } from "../../auth/refusals.js";
import { submit } from "../../rpc/changes.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { timestamp } from "../../util/messages.js";
import { ensureAuthSecret } from "./api-keys.js";

const signInAccess = accessOf(AuthService.method.signIn, restExtensions);

export const sessionMethods = (deps: RpcDeps): Handlers<typeof AuthService> => ({
  async signIn({ key }, context) {
    const { guard } = deps;
    const call = callOf(context);
    const header = (name: string): string | undefined => call.header(name);
    if (otherOrigin(header) !== undefined)
      throw forbidden("Sign-in requests from other websites are not allowed. Sign in on this server's dashboard.");
    const identity = guard.check(key, header, call.peer);
    if (identity instanceof RpcError) throw identity;
    if (identity.credential === "none") return { principal: "anonymous" };
    // Each sign-in is written to the audit log, so it counts as a write for the key's rate limit.
    const principal = new Principal(identity, identity.namespace);
    const limited = guard.limits.spend(principal, signInAccess, 1, header, call.peer);
    if (limited !== undefined) throw limited;
    await ensureAuthSecret(deps, call);
    call.principal = principal;
    const { session, text } = guard.sessions.begin(identity);
    setCookie(call, text, Math.floor((session.expiresAtMs - deps.nowMs()) / 1000));
    return { principal: identity.name, expiresAt: timestamp(session.expiresAtMs) };
  },
  async signOut(_request, context) {
    const call = callOf(context);
    // Signing out always clears the cookie, so it must always revoke the session too. We therefore read the cookie
    // directly: normal authentication ignores it if the request has no Connect protocol header.
    const found = deps.guard.sessions.findAlsoExpired(cookieOf((name) => call.header(name), sessionCookie));
    if (!(found instanceof RpcError)) {
      // Signing out is never rate limited. That is safe, because each session can be revoked only once, and creating
      // the session has already counted towards the rate limit.
      const { id, user, expiresAtMs } = found.session;
      const { ending } = deps.guard.sessions;
      if (!ending.has(id)) {
        call.principal = new Principal(found.identity, found.identity.namespace);
        const command = { id: Buffer.from(id), user: Buffer.from(user), expiresAtMs: BigInt(expiresAtMs) };
        const written = submit(deps, call, Verb.END_SESSION, EndSessionCommandSchema, command);
        ending.set(
          id,
          written.finally(() => ending.delete(id)),
        );
      }
      await ending.get(id);
    }
    setCookie(call, "", 0);
    return { status: "signed_out" };
  },
});

/**
 * Sets an `HttpOnly`, `SameSite=Strict` cookie that expires after `seconds`. Pass 0 to remove the cookie. The cookie is
 * marked `Secure` if the `Origin` header shows that the browser uses HTTPS, which also works behind a proxy that
 * terminates TLS.
 */
export function setCookie(call: Call, text: string, seconds: number, name = sessionCookie): void {
  const secure = call.header("origin")?.startsWith("https:") === true ? "; Secure" : "";
  call.addHeader("set-cookie", `${name}=${text}; Path=/; Max-Age=${seconds}; HttpOnly; SameSite=Strict${secure}`);
}
