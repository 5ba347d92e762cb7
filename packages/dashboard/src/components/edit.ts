// The hook for dialogs that edit an existing object.
import type { Call } from "../api/call.js";
import { type Acted, useAct } from "./act.js";

/** Returns a call that the server rejects unless its object still has this version. */
export function withVersion<Response>(call: Call<Response>, expectedVersion: string): Call<Response> {
  return { ...call, input: { ...call.input, expectedVersion } };
}

/**
 * Returns a function that saves an object. `seen` is the object as it was when the user began to edit it. If someone
 * else has changed or deleted it since, the server writes nothing and the result is false.
 */
export function useEdit() {
  const act = useAct();
  return <Response>(seen: { version: string }, call: Call<Response>, acted: Acted<Response>): Promise<boolean> =>
    act(withVersion(call, seen.version), acted);
}
