// Vitest runs this before each unit test file. It fails the file if it starts a program, because `npm test` must stay
// fast and must work on a machine that has only the README's prerequisites.
import childProcess from "node:child_process";
import { syncBuiltinESMExports } from "node:module";
import { afterAll } from "vitest";

let violation: Error | undefined;

for (const name of ["exec", "execFile", "execFileSync", "execSync", "fork", "spawn", "spawnSync"])
  Reflect.set(childProcess, name, (program: string) => {
    violation = new Error(
      `A unit test must not start "${program}". Move the test to a file named NAME.system.test.ts.`,
    );
    throw violation;
  });
syncBuiltinESMExports();

// The file fails even if the code under test has caught the error from its attempt to start a program.
afterAll(() => {
  if (violation !== undefined) throw violation;
});
