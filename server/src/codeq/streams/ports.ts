// codeQ clients expect its two gRPC streams on separate ports. These ports may be reachable from other networks than
// the port of `--bind`, so they serve nothing but the streams and health checks.

import { ProducerStream } from "@corvo/gen/producerpb/producer_pb.js";
import { WorkerStream } from "@corvo/gen/workerpb/worker_pb.js";
import { methodPath, type Port } from "@corvo/transport";
import { openPort } from "../../api/open-port.js";
import type { StreamAddress } from "../../config/codeq/settings.js";
import type { CodeqDeps } from "../deps.js";

/** Returns the paths that the stream ports serve. */
export function streamPortPaths(probePaths: ReadonlySet<string>): Set<string> {
  const methods = [WorkerStream.method.stream, ProducerStream.method.stream];
  return new Set([...methods.map(methodPath), ...probePaths]);
}

/**
 * Opens the ports for codeQ's gRPC streams, which share the connection limit of `main`. Returns a map from the name
 * used in log messages to the port. If another process is using a port, a default port is skipped, but an explicitly
 * configured port causes an error.
 */
export async function openStreamPorts(deps: CodeqDeps, main: Port): Promise<Map<string, Port>> {
  const { workerStream, producerStream } = deps.options.codeq;
  const ports = new Map<string, Port>();
  for (const [name, address] of Object.entries({ worker_stream: workerStream, producer_stream: producerStream })) {
    if (address === undefined) continue;
    const port = await openIfFree(address, deps, main);
    if (port === undefined)
      deps.log.info("a codeQ stream port is already in use; codeQ clients can connect to the --bind port instead", {
        port: address.port,
      });
    else ports.set(name, port);
  }
  return ports;
}

/** Opens a port. Returns undefined if it is optional and another process is using it. */
async function openIfFree(
  { host, port, required }: StreamAddress,
  { options, log }: CodeqDeps,
  main: Port,
): Promise<Port | undefined> {
  try {
    return await openPort({ ...options, host, port }, log, main);
  } catch (cause) {
    if (required || (cause as NodeJS.ErrnoException).code !== "EADDRINUSE") throw cause;
    return undefined;
  }
}
