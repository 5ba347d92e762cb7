// Each job that a chain adds has the tags of the job before it, together with its own. It gets that job's result or error,
// so a deletion or a budget that selects a customer by a tag must find it too. At engine level 1, it had only its own.

import { type ChainStepReader, EnqueueRequestReader, EnqueueRequestTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { limits, type Refusal, refuse } from "@corvo/protocol";
import type { State } from "../../core/state.js";
import { replaceField } from "../../core/tables/bytes.js";
import { mergeTags, tagFields } from "../../core/tags.js";

/** `JobOptions` has the field numbers of `EnqueueRequest`. */
function ownTags(step: ChainStepReader): Uint8Array {
  return new EnqueueRequestReader().read(step.optionsBytes).tagsJsonBytes;
}

/** Returns the encoded options of the step that follows the job of `previous`, with the tags that it inherits. */
export function optionsWithTags(s: State, previous: EnqueueRequestReader, step: ChainStepReader): Uint8Array {
  const { optionsBytes } = step;
  const inherited = s.level < 2 ? undefined : tagFields(s, previous.tagsJsonBytes);
  if (!inherited?.size) return optionsBytes;
  const json = ownTags(step);
  const own = tagFields(s, json);
  // A chain from engine level 1 or from a schedule has not passed `tagsRefusal`, and must go on.
  if (json.length > 0 && own === undefined) return optionsBytes;
  const tags = own === undefined ? previous.tagsJsonBytes : mergeTags(inherited, own);
  return replaceField(optionsBytes, EnqueueRequestTag.tagsJson, tags);
}

/** Returns an error if the tags of a chain's steps cannot be added up. Nobody could be told when a step is added. */
export function tagsRefusal(s: State, r: EnqueueRequestReader): Refusal | undefined {
  if (s.level < 2) return undefined;
  const { steps, onFailure, onExit } = r.chain;
  const ofSteps = [...steps, onFailure, onExit].map(ownTags).filter((json) => json.length > 0);
  if (ofSteps.length === 0) return undefined;
  const bytesByKey = new Map<string, number>();
  for (const json of [r.tagsJsonBytes, ...ofSteps]) {
    const fields = tagFields(s, json);
    if (fields === undefined && bytesByKey.size > 0) {
      const message =
        "The tags of a chain's step are added to those of the job before it, so they must be a JSON object.";
      return refuse("INVALID_VALUE", message, { field: "chain" });
    }
    for (const [key, { source }] of fields ?? [])
      bytesByKey.set(key, Math.max(bytesByKey.get(key) ?? 0, Buffer.byteLength(source)));
  }
  // Each tag is followed by a comma or by the closing brace.
  if (bytesByKey.values().reduce((sum, bytes) => sum + bytes + 1, 1) <= limits.tagsBytesMax) return undefined;
  const message = `Each job of a chain inherits the tags of the job before it, and together they exceed ${limits.tagsBytesMax} bytes. Use smaller tags.`;
  return refuse("TOO_LARGE", message, { field: "chain" });
}
