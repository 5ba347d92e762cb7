// Runs the cases of with_celery.py, which compare Celery with the Python SDK.
import { readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { environment, prepare } from "../../../sdks/python/environment.mjs";
import { temporaryDirectory } from "../../../server/test/harness.js";
import { install, run } from "../../deploy/programs.js";
import { Guide } from "./compare.js";

const version = "5.7.0";
const guide = new Guide("Celery");

guide.checkProgram(readFileSync(join(import.meta.dirname, "with_celery.py"), "utf8"), async () => {
  const python = await prepare();
  const pip = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-compile", "--target"];
  const celery = await install(`migration-celery-${version}`, (into) =>
    run(python, [...pip, into, `celery[redis]==${version}`]),
  );
  const fromGuide = temporaryDirectory();
  const forwarder = ["from with_celery import app", guide.code("class WelcomeEmail"), guide.code("def forward_")];
  writeFileSync(join(fromGuide, "forwarder.py"), forwarder.join("\n"));
  const env = environment();
  env.PYTHONPATH = [import.meta.dirname, fromGuide, celery, env.PYTHONPATH].join(delimiter);
  return { command: [python, "-c", "import with_celery; with_celery.main()"], env };
});
