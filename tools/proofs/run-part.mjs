// The process that runs one part of a proof. It gets its plan as a JSON argument, and sends the numbers of passed and
// failed tests to its parent. Vitest's command line cannot select different titles in each file, so this uses its API.
import { join } from "node:path";
import { createVitest } from "vitest/node";
import { main, root, run, step } from "../lib.mjs";
import { findGaps } from "./selection.mjs";

main(async () => {
  const { tests, script } = JSON.parse(process.argv[2]);
  // Vitest's command line sets this too. Otherwise Vite sets "development", which the programs under test inherit.
  process.env.NODE_ENV = "test";
  process.env.CORVO_PROVE_FILES = tests.map(({ file }) => file).join(",");
  const vitest = await createVitest("test", {
    watch: false,
    disableConsoleIntercept: true,
    reporters: ["./tools/testing/reporter.mjs"],
  });
  await vitest.standalone();
  const all = await vitest.globTestSpecifications();
  const { testModules, unhandledErrors } = await vitest.runTestSpecifications(
    tests.map(({ file, titles }) => {
      const { project, moduleId } = all.find((specification) => specification.moduleId === join(root, file));
      return project.createSpecification(moduleId, { testNamePattern: titles && new RegExp(titles.join("|")) });
    }),
  );
  await vitest.close();

  const [passed, failed] = ["passed", "failed"].map((state) =>
    testModules.flatMap(({ children, relativeModuleId }) =>
      [...children.allTests(state)].map(({ name }) => ({ file: relativeModuleId, title: name })),
    ),
  );
  process.send({ passed: passed.length, failed: failed.length });
  if (script !== undefined) await step(script, () => run(process.execPath, [script]));
  if (unhandledErrors.length > 0 || !testModules.every((file) => file.ok())) throw new Error("Some tests failed.");
  const gaps = findGaps(tests, passed);
  if (gaps.length > 0) throw new Error(gaps.join("\n"));
});
