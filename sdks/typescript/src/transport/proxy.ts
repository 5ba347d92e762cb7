// Forward proxies, as the variables HTTP_PROXY, HTTPS_PROXY and NO_PROXY name them. The rules are those of Go's standard
// library, so that all SDKs choose the same route. Node does not read these variables by default.
import { BlockList, isIP } from "node:net";

/** Returns the host of a URL without the brackets of an IPv6 address. */
export const hostOf = (url: URL): string => url.hostname.replace(/^\[(.*)\]$/, "$1");

export const portOf = (url: URL): number => Number(url.port) || (url.protocol === "https:" ? 443 : 80);

const variableFor = (url: URL): string => (url.protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY");

/** Returns the value of the variable that applies to `url`, unchecked. It is empty for a direct connection. */
export function proxySettingFor(url: URL, env: NodeJS.ProcessEnv = process.env): string {
  const read = (name: string): string => env[name.toLowerCase()] || env[name] || "";
  const value = read(variableFor(url)).trim();
  const exceptions = ["localhost", "127.0.0.0/8", "::1", ...read("NO_PROXY").toLowerCase().split(",")];
  return value === "" || exceptions.some((entry) => matches(entry.trim(), hostOf(url), portOf(url))) ? "" : value;
}

/** Returns the proxy for requests to `url`, or undefined for a direct connection. Throws if its variable is invalid. */
export function proxyFor(url: URL, env: NodeJS.ProcessEnv = process.env): URL | undefined {
  const value = proxySettingFor(url, env);
  if (value === "") return undefined;
  const proxy = value.includes("://") ? value : `http://${value}`;
  if (/^https?:/i.test(proxy) && URL.canParse(proxy)) return new URL(proxy);
  // The value may contain a password, so the error leaves it out.
  throw new TypeError(
    `Invalid ${variableFor(url)}: use an http or https URL such as http://proxy:3128, or add ${url.host} to NO_PROXY.`,
  );
}

/** An entry is `*`, an address, a range like `10.0.0.0/8`, or a domain. With a leading dot, only subdomains match. */
function matches(entry: string, host: string, port: number): boolean {
  if (entry === "*") return true;
  const [, name, ownPort] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? [entry, entry];
  if (name === "" || (ownPort !== undefined && Number(ownPort) !== port)) return false;
  const [address, bits] = name.replace(/^\[(.*)\]$/, "$1").split("/");
  if (isIP(address) === 0) {
    const domain = name.replace(/^\*\./, ".");
    return domain.startsWith(".") ? host.endsWith(domain) : host === domain || host.endsWith(`.${domain}`);
  }
  const [family, bitsMax] = isIP(address) === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  const prefix = bits === undefined ? bitsMax : Number.parseInt(bits, 10);
  if (isIP(host) !== isIP(address) || !(prefix >= 0 && prefix <= bitsMax)) return false;
  const range = new BlockList();
  range.addSubnet(address, prefix, family);
  return range.check(host, family);
}

/** Returns the header with the user and password of the proxy's URL, if it has them. */
export function proxyAuthorization({ username, password }: URL): Record<string, string> {
  if (username === "") return {};
  const credential = `${decodeURIComponent(username)}:${decodeURIComponent(password)}`;
  return { "proxy-authorization": `Basic ${Buffer.from(credential).toString("base64")}` };
}
