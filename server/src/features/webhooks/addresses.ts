// Distinguishes public network addresses from private addresses. Users choose the URLs of webhooks, and must not be
// able to reach internal services through the server (server-side request forgery).

import { BlockList, isIP, isIPv4, isIPv6 } from "node:net";

/**
 * The networks that are not public: loopback, private, link-local and multicast networks, and those reserved for
 * documentation, tests and address translation.
 */
const networks: readonly [network: string, prefix: number][] = [
  ["0.0.0.0", 8],
  ["10.0.0.0", 8],
  ["100.64.0.0", 10],
  ["127.0.0.0", 8],
  ["169.254.0.0", 16],
  ["172.16.0.0", 12],
  ["192.0.0.0", 24],
  ["192.0.2.0", 24],
  ["192.88.99.0", 24],
  ["192.168.0.0", 16],
  ["198.18.0.0", 15],
  ["198.51.100.0", 24],
  ["203.0.113.0", 24],
  ["224.0.0.0", 4],
  ["240.0.0.0", 4],
  ["::", 96],
  ["::ffff:0:0:0", 96],
  ["64:ff9b::", 96],
  ["64:ff9b:1::", 48],
  ["100::", 64],
  ["2001::", 23],
  ["2001:db8::", 32],
  ["2002::", 16],
  ["3fff::", 20],
  ["5f00::", 16],
  ["fc00::", 7],
  ["fe80::", 10],
  ["fec0::", 10],
  ["ff00::", 8],
];

const blocked = new BlockList();
for (const [network, prefix] of networks) blocked.addSubnet(network, prefix, isIPv4(network) ? "ipv4" : "ipv6");

/** Reports whether a text is a valid, public IP address. */
export function isPublicAddress(address: string): boolean {
  const [plain] = address.split("%", 1);
  if (isIPv4(plain)) return !blocked.check(plain, "ipv4");
  if (!isIPv6(plain)) return false;
  const embedded = embeddedIpv4(plain);
  return embedded === undefined ? !blocked.check(plain, "ipv6") : isPublicAddress(embedded);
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

/** Returns the IPv4 address inside an IPv4-mapped IPv6 address in any notation, or undefined for other addresses. */
function embeddedIpv4(address: string): string | undefined {
  const written = new URL(`http://[${address}]/`).hostname.slice(1, -1);
  const match = /^::ffff:([0-9a-f]{1,4}):([0-9a-f]{1,4})$/.exec(written);
  if (match === null) return undefined;
  const [high, low] = [Number.parseInt(match[1], 16), Number.parseInt(match[2], 16)];
  return `${high >> 8}.${high & 255}.${low >> 8}.${low & 255}`;
}
