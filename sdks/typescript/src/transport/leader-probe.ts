// Checks a leader's URL before the client uses it. A node advertises the URL at which it expects clients to reach it, but
// behind a load balancer, a port-forward or a proxy, that URL may be unreachable or belong to another server.
import type { DescMessage, DescMethodUnary, MessageInitShape } from "@bufbuild/protobuf";
import type { Transport } from "@connectrpc/connect";
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";

/** The time limit for all calls of one probe together. */
const probeMs = 2_000;

/** A connection that only the probe uses, so that it can be closed without disturbing other calls. */
export interface ProbeConnection {
  readonly withCredential: Transport["unary"];
  readonly withoutCredential: Transport["unary"];
  close(): void;
}

/**
 * Returns whether calls to `leader` would have the same effect as calls to `current`. The credential is sent to `leader`
 * only after it has named the same cluster. It must then see the same caller, which is not the case if a proxy in front
 * of `current` adds the credential or the namespace.
 */
export async function probeLeader(leader: ProbeConnection, current: ProbeConnection): Promise<boolean> {
  const deadline = AbortSignal.timeout(probeMs);
  const call = async <I extends DescMessage, O extends DescMessage>(
    unary: Transport["unary"],
    method: DescMethodUnary<I, O>,
  ) => (await unary(method, deadline, undefined, undefined, {} as MessageInitShape<I>)).message;
  const getClusterId = async (unary: Transport["unary"]) =>
    (await call(unary, WorkerService.method.getServerInfo)).clusterId;
  const getCaller = async (unary: Transport["unary"]) => {
    const { principal, role, namespace } = await call(unary, AuthService.method.whoAmI);
    return JSON.stringify([principal, role, namespace]);
  };
  try {
    const clusterId = await getClusterId(leader.withoutCredential);
    if (clusterId === "" || clusterId !== (await getClusterId(current.withCredential))) return false;
    return (await getCaller(leader.withCredential)) === (await getCaller(current.withCredential));
  } catch {
    return false;
  } finally {
    leader.close();
    current.close();
  }
}
