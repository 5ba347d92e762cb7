// Lets durability tests kill the process at a named point in the code.
import { setFailpointHook } from "@corvo/protocol";

let passed: (name: string) => void = () => {};

/**
 * Arranges for this process to be killed at a failpoint. `given` is the value of `CORVO_FAILPOINT`, in the form
 * `name:n`. The process is killed the n-th time that it reaches the failpoint `name`.
 */
export function killAtFailpoint(given: string | undefined): void {
  if (given === undefined || given === "") return;
  const [name, hit] = given.split(":");
  let left = Number(hit ?? 1);
  passed = (at) => {
    if (at === name && --left <= 0) process.kill(process.pid, "SIGKILL");
  };
  setFailpointHook(passed);
}

/**
 * Called when the storage package reaches one of its own failpoints. Kills the process if `CORVO_FAILPOINT` asks for
 * that.
 */
export function atStorageFailpoint(name: string): void {
  passed(name);
}
