// A page belongs to the first user that it has seen. All tabs share one cookie, so another user can take that place at any time. The
// page is then loaded again: nothing that it has read or was about to do can outlive its user.
import type { Interceptor } from "@connectrpc/connect";
import { AuthService, type WhoAmIResponse } from "@corvo/gen/corvo/v1/auth_pb.js";
import { chosenNamespace, namespaceHeaders } from "./namespace.js";

let owner: WhoAmIResponse | undefined;
let hasHeir = false;
/** Does not settle once the page is being replaced. */
let leaving: Promise<unknown> | undefined;
const tabs = new BroadcastChannel("corvo session");

/** The same for two callers only if they have the same name and may see the same. */
export function identityOf({ credential, principal, namespace, role, roles, queueScope }: WhoAmIResponse): string {
  return JSON.stringify([credential, principal, namespace, role, roles, queueScope]);
}

/** Names the namespace that the page shows. With the cookie of another namespace, the server refuses the call. */
export const ownerHeaders = (): Record<string, string> => namespaceHeaders(owner?.namespace ?? chosenNamespace);

/** Sends calls for the owner of the page, and keeps the page from ever seeing another user. */
export const asOwner: Interceptor = (next) => async (request) => {
  const asksWho = request.method === AuthService.method.whoAmI;
  for (const [name, value] of Object.entries(asksWho ? namespaceHeaders(chosenNamespace) : ownerHeaders()))
    request.header.set(name, value);
  if (!asksWho) return await next(request);
  try {
    const response = await next(request);
    meet(response.message as WhoAmIResponse);
    return response;
  } finally {
    await leaving;
  }
};

function meet(who: WhoAmIResponse): void {
  if (owner === undefined || (owner.open && hasHeir)) owner = who;
  else if (identityOf(who) !== identityOf(owner)) leaving = startAnew();
}

/** Opens the first page, because the address also shows what the last user had open. */
function startAnew(): Promise<never> {
  location.replace(document.baseURI);
  return new Promise(() => {});
}

/** The first key of a server takes over the page that has created it, which has to stay to show it. */
export function handOverToFirstKey(): void {
  hasHeir = true;
}

export function tellSignIn(): void {
  tabs.postMessage("in");
}

/** Loads all tabs again after the sign-out. Rejects if that has failed. */
export function leaveAfter(signOut: Promise<unknown>): Promise<never> {
  const left = signOut.then(() => {
    tabs.postMessage("out");
    return startAnew();
  });
  leaving = left.catch(() => {});
  return left;
}

/** `askWho` is called after a sign-in in another tab. */
export function followOtherTabs(askWho: () => void): void {
  tabs.onmessage = ({ data }) => {
    if (data === "in") askWho();
    else if (owner !== undefined) leaving = startAnew();
  };
}
