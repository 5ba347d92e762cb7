// Opens a listening port, with TLS certificates that are reloaded when their files change.
import { Port } from "@corvo/transport";
import { readCertificates, watchCertificates } from "../config/certificates.js";
import type { ServerOptions } from "../config/options.js";
import type { Log } from "../util/log.js";

/**
 * Starts listening on the address given by `--bind`. Incoming connections wait until a request handler is attached to
 * the returned port. If another open port is passed as `beside`, the two ports share one connection limit.
 */
export async function openPort(
  { port, host, connectionsMax, tls, clock }: ServerOptions,
  log: Log,
  beside?: Port,
): Promise<Port> {
  const opened = await Port.open({
    port,
    host: host === "" ? undefined : host,
    connectionsMax,
    beside,
    clock,
    tls: tls && readCertificates(tls),
  });
  if (tls !== undefined) {
    const stop = watchCertificates(clock, tls, log, (renewed) => opened.renew(renewed));
    opened.onClosed = stop;
  }
  return opened;
}
