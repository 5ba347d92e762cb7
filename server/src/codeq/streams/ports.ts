import type { Port } from "@corvo/transport";
import type { Group } from "../../group.js";
import { openPort } from "../../startup/open-port.js";
import type { StreamAddress } from "../settings.js";

/**
 * Opens the ports on which clients of codeQ expect the streams. They serve the same as `main`, the port of `--bind`, and
 * share its limits. If another program has one, it is left out, unless the settings name it.
 */
export async function openStreamPorts(group: Group, main: Port): Promise<Port[]> {
  const { workerStream, producerStream } = group.options.codeq;
  const ports: Port[] = [];
  for (const address of [workerStream, producerStream]) {
    if (address === undefined) continue;
    const port = await openIfFree(address, group, main);
    if (port === undefined) {
      group.log.info("port in use; codeQ's clients can use that of --bind", { port: address.port });
      continue;
    }
    group.log.debug("port for codeQ's streams is open", { port: port.address.port });
    ports.push(port);
  }
  return ports;
}

/** Undefined: another program has the port. */
async function openIfFree(
  { host, port, required }: StreamAddress,
  { options, log }: Group,
  main: Port,
): Promise<Port | undefined> {
  try {
    return await openPort({ ...options, host, port }, log, main);
  } catch (cause) {
    if (required || (cause as NodeJS.ErrnoException).code !== "EADDRINUSE") throw cause;
    return undefined;
  }
}
