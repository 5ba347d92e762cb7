// Runs with every test file. Files can share a process and its modules, so a hook that a helper registers when it is
// loaded would only run for the first one.
import { afterAll } from "vitest";
import { cleanUps } from "./clean-up.js";

// Vitest does this only for the first file of a process. After an exit, it would name neither the file nor the cause.
process.exit = (code) => {
  throw new Error(`process.exit(${code}) in a test`);
};

afterAll(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});
