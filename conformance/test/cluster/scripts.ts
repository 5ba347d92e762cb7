// Runs workers and other Node.js scripts as real processes, so that a test can kill them.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { cleanUps } from "../../../server/test/clean-up.js";

/** Starts a script. `onLine` gets each line of its standard output, also after a restart. */
export function startScript(path: string, env: Record<string, string>, onLine?: (line: string) => void) {
  return startProgram([process.execPath, path], env, onLine);
}

/** The same for any command. */
export function startProgram(
  [program, ...args]: string[],
  env: NodeJS.ProcessEnv,
  onLine = (_line: string): void => {},
) {
  const start = () => {
    const child = spawn(program, args, {
      env: { ...process.env, ...env },
      stdio: ["ignore", "pipe", "inherit"],
    });
    createInterface({ input: child.stdout }).on("line", onLine);
    return { child, closed: once(child, "close") };
  };
  let current = start();
  const kill = () => {
    current.child.kill("SIGKILL");
    return current.closed;
  };
  cleanUps.push(kill);
  return {
    async killAndRestart(): Promise<void> {
      const [exitCode] = await kill();
      if (exitCode !== null) throw new Error(`${args[0] ?? program} had already exited with code ${exitCode}`);
      current = start();
    },
    /** Stops the script as a deploy does, and starts it again with the current values of `env`. */
    async stopAndRestart(): Promise<void> {
      current.child.kill("SIGTERM");
      await current.closed;
      current = start();
    },
  };
}
