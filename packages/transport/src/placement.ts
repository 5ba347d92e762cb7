import type { NodeHandler } from "./connect/drain-request.js";
import type { IncomingRequest } from "./router.js";
import type { RpcError } from "./rpc.js";

/** Says which node of a cluster serves a request, before anything is checked or read. */
export interface Placement {
  /** False: this node serves every request. A field, because each request reads it. */
  readonly active: boolean;
  /** True: this node serves the request, and needs to ask no other node. */
  isHere(request: Pick<IncomingRequest, "verb" | "path" | "header" | "peer">): boolean;
  /** For all others: waits until it is known which node serves the request. True: this one. An error: none. */
  decide(request: IncomingRequest): Promise<boolean | RpcError>;
  /** Hands a request on, and its response back. */
  readonly forward: NodeHandler;
}
