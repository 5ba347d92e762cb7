// Declares the dependencies of `LiveService`, which combines data from several services.
import type { Call } from "@corvo/transport";
import type { Membership } from "../../cluster/membership.js";
import type { Conditions } from "../../monitoring/conditions/conditions.js";
import type { clusterStatus } from "../services/cluster.js";
import type { ServiceDeps } from "../services/deps.js";

export interface LiveDeps extends ServiceDeps {
  readonly conditions: Conditions;
  readonly membership?: Membership;
  clusterStatus(call: Call): ReturnType<typeof clusterStatus>;
}
