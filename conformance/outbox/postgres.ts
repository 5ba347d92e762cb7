import { cleanUps } from "../../server/test/clean-up.js";
import { temporaryDirectory } from "../../server/test/harness.js";
import { startPostgresIn } from "../deploy/postgres.js";

/** Starts a real PostgreSQL, and returns the URL of an empty database. The server stops at the end of the test file. */
export async function startPostgres(): Promise<string> {
  const { url, stop } = await startPostgresIn(temporaryDirectory(), "fsync=off", "jit=off");
  cleanUps.push(stop);
  return url;
}
