// The hook for dialogs that create a new object.
import { useState } from "react";
import type { Call } from "../api/call.js";
import { describeError } from "../api/errors.js";
import { type Acted, useAct } from "./act.js";
import { withVersion } from "./edit.js";

/**
 * Creates an object with a method that would overwrite an existing object of the same name, and tells the server not
 * to. If the name is taken, `add` resolves with false, and `isTaken` is true until the name changes.
 */
export function useAdd(name: string) {
  const act = useAct();
  const [taken, setTaken] = useState<string>();
  const add = async <Response>(call: Call<Response>, acted: Acted<Response>): Promise<boolean> => {
    let isLeaderOlder = false;
    const handles = (cause: unknown): boolean => {
      const { reason, field } = describeError(cause);
      if (reason === "ALREADY_EXISTS") setTaken(name);
      // During an upgrade, the leader may not know the field yet. It then names the field as it was sent.
      isLeaderOlder = reason === "INVALID_VALUE" && field === "expectedVersion";
      return reason === "ALREADY_EXISTS" || isLeaderOlder;
    };
    return (await act(withVersion(call, "none"), { ...acted, handles })) || (isLeaderOlder && (await act(call, acted)));
  };
  return { add, isTaken: taken === name };
}
