// The names under which conditions appear, for both a running node and one that cannot start.
import { ConditionKind } from "@corvo/gen/corvo/v1/condition_pb.js";

export const conditionGauge = {
  name: "corvo_condition",
  help: "1 for each condition that this node sees, with up to 100 of each kind. Only a shard's leader reports the conditions of its queues.",
};

export const nameOf = (kind: ConditionKind): string => ConditionKind[kind].toLowerCase();
