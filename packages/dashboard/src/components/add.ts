// The hook for dialogs that create a new object.
import { useState } from "react";
import type { Call } from "../api/call.js";
import { describeError } from "../api/errors.js";
import { type Acted, useActOnce } from "./act.js";
import { withVersion } from "./edit.js";

/**
 * Creates an object with a method that would overwrite an existing object of the same name, and tells the server not
 * to. If the name is taken, `add` resolves with false, and `isTaken` is true until the name changes.
 */
export function useAdd(name: string) {
  const act = useActOnce();
  const [taken, setTaken] = useState<string>();
  const handles = (cause: unknown): boolean => {
    const exists = describeError(cause).reason === "ALREADY_EXISTS";
    if (exists) setTaken(name);
    return exists;
  };
  const add = <Response>(call: Call<Response>, acted: Acted<Response>): Promise<boolean> =>
    act(withVersion(call, "none"), { ...acted, handles });
  return { add, isTaken: taken === name };
}
