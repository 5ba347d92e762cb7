// Implements `corvo job forget-keys`, which releases the old idempotency keys of all shards. Each shard's leader does its
// part in short commands, so that other requests are served in between.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { ForgetKeysCommandSchema, ForgetKeysResultSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import type { ForgetKeysRequest } from "@corvo/gen/corvo/v1/admin_pb.js";
import { isRefusal, parseDuration, Verb } from "@corvo/protocol";
import { internalCommand } from "@corvo/replica";
import { type Call, rejected } from "@corvo/transport";
import { hasChosenTenant } from "../../rpc/admin-caller.js";
import { noteChange } from "../../rpc/changes.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { NodeDeps } from "../../shards/deps.js";
import { toRpcError } from "../../util/messages.js";

type ForgetDeps = Pick<RpcDeps, "guard"> & Pick<NodeDeps, "shards">;

export async function forgetKeys(deps: ForgetDeps, call: Call, { olderThan, validateOnly }: ForgetKeysRequest) {
  if (hasChosenTenant(call))
    throw rejected("INVALID_VALUE", "This releases the keys of all namespaces. Send it to the default namespace.");
  const ageMs = parseDuration(olderThan);
  if (!(ageMs >= 0))
    throw rejected("INVALID_VALUE", "Invalid older_than: use a duration of zero or more, such as 1h or 30m.", {
      field: "older_than",
    });
  if (deps.shards.some(({ replica }) => replica.engine.level < 2))
    throw rejected("UNSUPPORTED", "Keys can be released once the upgrade of all nodes is complete.");
  if (validateOnly) {
    call.addHeader("corvo-validate-only", "true");
    return {};
  }
  const mayContinue = (): boolean => deps.guard.isUnchanged(call);
  noteChange(call);
  let keys = 0;
  for (const { relay, replica } of deps.shards) {
    const takenBeforeMs = BigInt(Math.max(0, Math.floor(replica.servingMs - ageMs) + 1));
    const body = toBinary(ForgetKeysCommandSchema, create(ForgetKeysCommandSchema, { takenBeforeMs }));
    for (let hasMore = true; hasMore;) {
      const outcome = await relay.call({ ...internalCommand(Verb.FORGET_KEYS, body), mayContinue });
      if (isRefusal(outcome) && keys === 0) throw toRpcError(outcome);
      if (isRefusal(outcome))
        throw rejected("OUTCOME_UNKNOWN", `Only some keys were released (${outcome.message}). Send the request again.`);
      const result = fromBinary(ForgetKeysResultSchema, outcome);
      keys += result.keys;
      hasMore = result.hasMore;
    }
  }
  return { keys: BigInt(keys) };
}
