// Resolves the host names of webhooks, avoiding the operating system's resolver where possible. Node.js runs that
// resolver on only two threads, which the server also needs to find the other cluster nodes. A user could block both
// threads for seconds with a host name whose DNS server does not respond.

import { lookup as getaddrinfo, type LookupAddress, type LookupOptions } from "node:dns";
import { Resolver } from "node:dns/promises";

/** Resolves a name to all its addresses. */
export type Lookup = (
  name: string,
  options: LookupOptions & { all: true },
  done: (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void,
) => void;

/**
 * Returns a DNS lookup function for webhook hosts. It queries DNS directly, because slow lookups could block the few
 * threads of the operating system's resolver. That resolver is still used, one lookup at a time, for names without a
 * dot, and for all names if `allowPrivate` is set. Such names may be in `/etc/hosts` or need a search domain.
 */
export function tenantsLookup(allowPrivate: boolean, timeoutMs: number, system: Lookup = getaddrinfo): Lookup {
  let last: Promise<unknown> = Promise.resolve();
  const ofSystem = (name: string, options: Parameters<Lookup>[1], untilMs: number): Promise<LookupAddress[]> =>
    new Promise((resolve, reject) => {
      if (performance.now() > untilMs)
        throw new Error(`the DNS lookup of ${name} timed out while waiting for other lookups`);
      system(name, options, (error, addresses) => (error ? reject(error) : resolve(addresses)));
    });
  const inTurn = (name: string, options: Parameters<Lookup>[1]): Promise<LookupAddress[]> => {
    const untilMs = performance.now() + timeoutMs;
    const found = last.then(() => ofSystem(name, options, untilMs));
    last = found.catch(() => {}); // The caller of this lookup gets its error.
    return found;
  };
  return (name, options, done) =>
    void (allowPrivate || !name.includes(".") ? inTurn(name, options) : fromDns(name, timeoutMs)).then(
      (addresses) => done(null, addresses),
      (error) => done(error, []),
    );
}

/**
 * Queries DNS for IPv4 and IPv6 addresses. It waits for only half of `timeoutMs`, so that the delivery still has time
 * to connect if one of the two queries gets no response.
 */
async function fromDns(name: string, timeoutMs: number): Promise<LookupAddress[]> {
  const resolver = new Resolver({ timeout: 2000 });
  const late = setTimeout(() => resolver.cancel(), timeoutMs / 2);
  const responses = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)]);
  clearTimeout(late);
  const found = responses.flatMap((response, i) =>
    response.status === "fulfilled" ? response.value.map((address) => ({ address, family: i === 0 ? 4 : 6 })) : [],
  );
  if (found.length > 0) return found;
  const [first] = responses;
  const code = first.status === "rejected" ? (first.reason as NodeJS.ErrnoException).code : "ENODATA";
  throw new Error(`cannot resolve ${name} in DNS (${code === "ECANCELLED" ? "ETIMEOUT" : code})`);
}
