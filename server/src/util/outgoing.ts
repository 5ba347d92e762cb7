// Lets the connections of the server and the CLI to other people's services work in a company's network, by turning on
// Node's support for proxies and for the system's certificates. Reading the certificates takes about 100 ms and 10 MB,
// so nothing here runs before a thread needs its first connection.

import http from "node:http";
import { createRequire } from "node:module";

/**
 * Hosts that a proxy cannot reach on our behalf: this machine, and the service from which a machine in AWS gets the
 * credentials of its role.
 */
const directHosts = ["localhost", "127.0.0.1", "::1", "169.254.169.254", "fd00:ec2::254"];

/** Loading this module would slow down each command of the CLI. */
const tls = (): typeof import("node:tls") => createRequire(import.meta.url)("node:tls");

let trustsSystem = false;
let usesProxy = false;

/** Returns the `proxyEnv` for an HTTP agent. As for curl and the SDKs, a proxy's scheme may be left out. */
export function proxyEnv(env: NodeJS.ProcessEnv = process.env): Record<string, string> {
  const read = (name: string): string => (env[name.toLowerCase()] || env[name] || "").trim();
  const asUrl = (proxy: string): string => (proxy === "" || proxy.includes("://") ? proxy : `http://${proxy}`);

  return {
    HTTP_PROXY: asUrl(read("HTTP_PROXY")),
    HTTPS_PROXY: asUrl(read("HTTPS_PROXY")),
    NO_PROXY: [...directHosts, read("NO_PROXY")].join(","),
  };
}

/** Returns Node's authorities and those of the system's store, which includes `SSL_CERT_FILE` and `SSL_CERT_DIR`. */
export function trustedCertificates(): string[] {
  return [...new Set([...tls().getCACertificates("default"), ...tls().getCACertificates("system")])];
}

/** Makes `trustedCertificates` the default of this thread's TLS connections. */
export function trustSystemCertificates(): void {
  if (trustsSystem) return;
  tls().setDefaultCACertificates(trustedCertificates());
  trustsSystem = true;
}

/**
 * Makes the global `fetch` use the proxy and the system's certificates, from its first call on. That call also gives
 * Node's global HTTP agents the proxy, so a request that must not take it needs an agent of its own.
 */
export function configureFetch(): void {
  const { fetch } = globalThis;

  globalThis.fetch = async (resource, options) => {
    trustSystemCertificates();
    if (!usesProxy) http.setGlobalProxyFromEnv(proxyEnv());
    usesProxy = true;
    return fetch(resource, options);
  };
}
