// The hook for dialogs that edit an existing object.
import { ConnectError } from "@connectrpc/connect";
import { SettingConflictSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { useRef } from "react";
import type { Call } from "../api/call.js";
import { describeError } from "../api/errors.js";
import { type Acted, useAct } from "./act.js";
import { toast } from "./toast.js";

/** Returns a call that the server rejects unless its object still has this version. */
export function withVersion<Response>(call: Call<Response>, expectedVersion: string): Call<Response> {
  return { ...call, input: { ...call.input, expectedVersion } };
}

/**
 * Returns a function that saves an object. `seen` is the object as it was when the user began to edit it. If someone
 * else has changed or deleted it since, the server writes nothing and the result is false. The user is then shown the
 * new values, and the next save replaces those.
 */
export function useEdit() {
  const act = useAct();
  const shownSince = useRef(new WeakMap<object, string>()).current;
  return <Response>(seen: { version: string }, call: Call<Response>, acted: Acted<Response>): Promise<boolean> => {
    const handles = (cause: unknown): boolean => {
      const [conflict] = ConnectError.from(cause).findDetails(SettingConflictSchema);
      if (conflict === undefined) return false;
      shownSince.set(seen, conflict.version);
      const next = "Save again to replace these values with yours, or cancel to keep them.";
      toast({ text: `${describeError(cause).title} ${next}`, failed: true });
      return true;
    };
    return act(withVersion(call, shownSince.get(seen) ?? seen.version), { ...acted, handles });
  };
}
