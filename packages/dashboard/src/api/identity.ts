// A tab belongs to the first user who signed in to it. All tabs share one cookie, so a different user can sign in at
// any time. The tab then reloads, so that no cached data or pending action survives the change of user.
import type { Interceptor } from "@connectrpc/connect";
import { AuthService, type WhoAmIResponse } from "@corvo/gen/corvo/v1/auth_pb.js";
import { chosenNamespace, namespaceHeaders } from "./namespace.js";

let owner: WhoAmIResponse | undefined;
let expectsFirstKey = false;
/** Does not settle once the page is being replaced. */
let leaving: Promise<unknown> | undefined;
const tabs = new BroadcastChannel("corvo session");

/** A key that is equal for two sessions only if they have the same user and the same permissions. */
function identityOf({ credential, principal, namespace, role, roles, queueScope }: WhoAmIResponse): string {
  return JSON.stringify([credential, principal, namespace, role, roles, queueScope]);
}

/**
 * Headers that pin requests to the displayed namespace. The server rejects them if the cookie belongs to another
 * namespace.
 */
const ownerHeaders = (): Record<string, string> => namespaceHeaders(owner?.namespace ?? chosenNamespace);

/** Adds the namespace header to every request, and reloads the tab if `WhoAmI` returns a different user. */
export const asOwner: Interceptor = (next) => async (request) => {
  const isWhoAmI = request.method === AuthService.method.whoAmI;
  for (const [name, value] of Object.entries(isWhoAmI ? namespaceHeaders(chosenNamespace) : ownerHeaders()))
    request.header.set(name, value);
  if (!isWhoAmI) return await next(request);
  try {
    const response = await next(request);
    checkUser(response.message as WhoAmIResponse);
    return response;
  } finally {
    await leaving;
  }
};

function checkUser(who: WhoAmIResponse): void {
  if (owner === undefined || (owner.open && expectsFirstKey)) owner = who;
  else if (identityOf(who) !== identityOf(owner)) leaving = reloadAtOverview();
}

/** Reloads at the overview, because the current URL would reveal what the previous user was looking at. */
function reloadAtOverview(): Promise<never> {
  location.replace(document.baseURI);
  return new Promise(() => {});
}

/** Lets the first API key take over this tab without a reload, so that the dialog that shows the key stays open. */
export function handOverToFirstKey(): void {
  expectsFirstKey = true;
}

export function broadcastSignIn(): void {
  tabs.postMessage("in");
}

/** Loads all tabs again after the sign-out. Rejects if that has failed. */
export function leaveAfter(signOut: Promise<unknown>): Promise<never> {
  const left = signOut.then(() => {
    tabs.postMessage("out");
    return reloadAtOverview();
  });
  leaving = left.catch(() => {});
  return left;
}

/** Calls `reloadIdentity` whenever the user signs in from another tab. */
export function followOtherTabs(reloadIdentity: () => void): void {
  tabs.onmessage = ({ data }) => {
    if (data === "in") reloadIdentity();
    else if (owner !== undefined) leaving = reloadAtOverview();
  };
}
