// Runs the tests of corvo.django with Django 6, which needs a newer Python. python.system.test.ts runs them with Django 5.2.
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { expect, test } from "vitest";
import { install, python313, run } from "../../conformance/deploy/programs.js";
import { startPostgres } from "../../conformance/outbox/postgres.js";
import { smallFilesEnv } from "../../server/test/small-files.js";
import { environment, here, prepare } from "./environment.mjs";

const django = "Django==6.1.4";
const DATABASE_URL = await startPostgres();

test("the backend and its worker work with Django 6", async (context) => {
  const python = await python313(context);
  const requirements = readFileSync(join(here, "requirements.txt"), "utf8");
  const pinned = requirements.match(/^(googleapis|h2|protobuf|psycopg|pytest|watchfiles).*/gm)!;
  const flags = ["install", "--quiet", "--no-compile", "--target"];
  // A Python from conda-forge no longer finds its own time zones after it has been moved into the cache.
  const wanted = [django, "typing-extensions", "tzdata", ...pinned];
  const packages = await install(`django-${hash("sha256", wanted.join()).slice(0, 12)}`, async (into) =>
    run(await prepare(), ["-m", "pip", "--python", python, ...flags, into, ...wanted]),
  );
  const env: NodeJS.ProcessEnv = { ...environment(), ...smallFilesEnv, DATABASE_URL, TASKS_FRAMEWORK: "django.tasks" };
  env.PYTHONPATH += delimiter + packages;
  const args = ["-m", "pytest", "-q", "-p", "no:cacheprovider", "tests/with_django"];
  const { stdout } = await run(python, args, { cwd: here, env }).catch((error) => expect.fail(error + error.stdout));
  expect(stdout).not.toMatch(/skipped|xfailed/);
}, 900_000);
