// Distinguishes public network addresses from private addresses. Users choose the URLs of webhooks, and must not be
// able to reach internal services through the server (server-side request forgery).

import { isIP, isIPv6 } from "node:net";
import ipaddr from "ipaddr.js";

/** The obsolete IPv4-compatible addresses, such as ::7f00:1, for which ipaddr.js has no range. */
const ipv4Compatible = ipaddr.IPv6.parseCIDR("::/96");

/**
 * Reports whether a text is a valid, public IP address, which means that it is in none of the ranges with a special
 * purpose. An IPv4-mapped address counts as the IPv4 address inside it.
 */
export function isPublicAddress(text: string): boolean {
  const [plain] = text.split("%", 1);
  // ipaddr.js also accepts spellings such as 010.1, which programs read in different ways.
  if (isIP(plain) === 0) return false;
  // It would also take ::1.2.3.4 for ::ffff:1.2.3.4, so it gets the hexadecimal spelling that a URL has.
  const address = ipaddr.process(isIPv6(plain) ? new URL(`http://[${plain}]/`).hostname.slice(1, -1) : plain);
  if (address instanceof ipaddr.IPv6 && address.match(ipv4Compatible)) return false;
  return address.range() === "unicast";
}

/**
 * Returns a function that validates the host of a URL in an API request, or undefined if every host is allowed. The
 * function rejects `localhost` and private IP addresses. Other host names are checked later, when a delivery resolves
 * them.
 */
export function hostCheck({ webhookAllowPrivate }: { webhookAllowPrivate: boolean }) {
  return webhookAllowPrivate ? undefined : checkHost;
}

function checkHost(host: string): string | undefined {
  const address = host.replace(/^\[|\]$/g, "");
  const isPrivate = isIP(address) === 0 ? /(^|\.)localhost\.?$/.test(host) : !isPublicAddress(address);
  return isPrivate ? privateHostText(host) : undefined;
}

/** Returns the error message for a host that is blocked because it is private, including how to allow it. */
export function privateHostText(host: string): string {
  return `${host} is a loopback or private network address; to allow it, start the server with --webhook-allow-private`;
}
