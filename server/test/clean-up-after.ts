// Runs with every test file. Files can share a process and its modules, so a hook that a helper registers when it is
// loaded would only run for the first one.
import { afterAll, afterEach } from "vitest";
import { cleanUps, serverLogs } from "./clean-up.js";

// Vitest does this only for the first file of a process. After an exit, it would name neither the file nor the cause.
process.exit = (code) => {
  throw new Error(`process.exit(${code}) in a test`);
};

// A test that waits for a server in vain only reports a timeout, so the logs are the only way to find the cause.
afterEach(({ task }) => {
  if (task.result?.state !== "fail") return;
  for (const lines of [...serverLogs].slice(-6))
    console.error(`The end of a server's log:\n${lines.slice(-25).join("\n")}\n`);
});

afterAll(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});
