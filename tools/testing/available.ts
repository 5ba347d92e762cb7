// Decides what happens when a test needs something that the machine lacks, such as a program or root. On a developer's
// machine the test is skipped. In CI that would hide a check that never runs, so it fails there. A proof
// collects what is missing in the file CORVO_MISSING_FILE, and is then not recorded as passed.
import { appendFileSync } from "node:fs";

/** Returns `isPresent`, for use with `test.runIf`. If it is false, this prints what is missing, or throws if CI=true. */
export function available(requirement: string, isPresent: boolean): boolean {
  if (isPresent) return true;
  if (process.env.CI === "true") throw new Error(`CI must run every test, but this machine lacks ${requirement}.`);
  console.warn(`Some tests are skipped, because this machine lacks ${requirement}.`);
  const { CORVO_MISSING_FILE: file } = process.env;
  if (file) appendFileSync(file, `${requirement.replaceAll("\n", " ").trim()}\n`);
  return false;
}
