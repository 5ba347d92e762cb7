// Declares the dependencies of the codeQ-compatible API, which translates requests from codeQ clients into Corvo's
// fetches, searches and commands.

import type { ServiceDeps } from "../api/services/deps.js";
import type { searchService } from "../api/services/search.js";
import type { RpcDeps } from "../rpc/deps.js";
import type { NodeDeps } from "../shards/deps.js";
import type { CodeqAccess } from "./access.js";
import type { ArtifactSpace } from "./artifact-space.js";
import type { CodeqMemory } from "./memory.js";
import type { CodeqMetrics } from "./metrics.js";

export interface CodeqDeps extends RpcDeps, NodeDeps, Pick<ServiceDeps, "events" | "jobWaits" | "workerCommands"> {
  /** Corvo's own search, on which codeQ's lists of tasks are built. */
  readonly search: ReturnType<typeof searchService>;
  /** Authenticates codeQ clients. */
  readonly codeq: CodeqAccess;
  readonly codeqMetrics: CodeqMetrics;
  readonly codeqMemory: CodeqMemory;
  readonly artifactSpace: ArtifactSpace;
}
