import { Listener, type ListenerOptions, type Port } from "@corvo/transport";
import type { Group } from "../../group.js";
import { openPort } from "../../startup/open-port.js";
import type { StreamAddress } from "../settings.js";

export interface StreamPorts {
  readonly listeners: readonly Listener[];
  close(graceMs: number): Promise<void>;
}

/**
 * Opens the ports on which clients of codeQ expect the streams. They serve the same as the port of `--bind`. If another
 * program has one, it is left out, unless the settings name it.
 */
export async function openStreamPorts(group: Group, serving: ListenerOptions): Promise<StreamPorts> {
  const { workerStream, producerStream } = group.options.codeq;
  const listeners: Listener[] = [];
  for (const address of [workerStream, producerStream]) {
    const port = address && (await openIfFree(address, group));
    if (port === undefined) {
      if (address !== undefined)
        group.log.info("port in use; codeQ's clients can use that of --bind", { port: address.port });
      continue;
    }
    const listener = new Listener(serving);
    group.log.debug("port for codeQ's streams is open", { port: listener.attach(port).port });
    listeners.push(listener);
  }
  return {
    listeners,
    close: async (graceMs) => void (await Promise.all(listeners.map((one) => one.close({ graceMs })))),
  };
}

/** Undefined: another program has the port. */
async function openIfFree({ host, port, required }: StreamAddress, { options, log }: Group): Promise<Port | undefined> {
  try {
    return await openPort({ ...options, host, port }, log);
  } catch (cause) {
    if (required || (cause as NodeJS.ErrnoException).code !== "EADDRINUSE") throw cause;
    return undefined;
  }
}
