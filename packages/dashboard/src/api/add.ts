import { useState } from "react";
import { type Acted, tellFailure, useAct } from "./act.js";
import type { Call } from "./call.js";

/**
 * Adds with a method that would replace what has the same `name`. `exists` asks the server when the user confirms, because a list on the
 * screen can be old or incomplete. Unless it answers with false, nothing is written and `add` resolves with false.
 */
export function useAdd(name: string, exists: () => Promise<boolean>) {
  const act = useAct();
  const [taken, setTaken] = useState<string>();
  const add = async <Response>(call: Call<Response>, acted: Acted<Response>): Promise<boolean> => {
    const found = await exists().catch(tellFailure);
    if (found === true) setTaken(name);
    return found === false && (await act(call, acted));
  };
  return { add, isTaken: taken === name };
}
