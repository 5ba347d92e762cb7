// The process that runs the test files of one suite. It gets its plan as a JSON argument, and tells its parent about each
// test as it ends, so that a failure counts even if the suite is stopped. Vitest's command line cannot filter only some
// files by tag, so this uses its API.
import { join } from "node:path";
import { createVitest } from "vitest/node";
import { main, root, run, step } from "../lib.mjs";

/** Reports errors that belong to no test. Vitest prints them only at the end, which a stopped suite never reaches. */
function fail(where, errors) {
  for (const { message } of errors) {
    console.log(`          failed: ${where}: ${message}`);
    process.send("failed");
  }
}

const tellParent = {
  onTestCaseResult: (test) => process.send(test.result().state),
  // A group or a file has errors of its own if one of its hooks throws, or if it cannot be loaded.
  onTestSuiteResult: (group) => fail(group.fullName, group.errors()),
  onTestModuleEnd: (file) => fail(file.relativeModuleId, file.errors()),
};

main(async () => {
  const { files, script } = JSON.parse(process.argv[2]);
  // Vitest's command line sets this too. Otherwise Vite sets "development", which the programs under test inherit.
  process.env.NODE_ENV = "test";
  process.env.CORVO_SUITE_FILES = files.map(({ file }) => file).join(",");
  const vitest = await createVitest("test", {
    watch: false,
    disableConsoleIntercept: true,
    reporters: ["./tools/testing/reporter.mjs", tellParent],
    onUnhandledError: (error) => fail("outside of any test", [error]),
  });
  delete process.env.CORVO_SUITE_FILES; // A test that starts Vitest must not inherit it.
  await vitest.standalone();
  const all = await vitest.globTestSpecifications();
  const { testModules, unhandledErrors } = await vitest.runTestSpecifications(
    files.map(({ file, tags }) => {
      const { project, moduleId } = all.find((specification) => specification.moduleId === join(root, file));
      return project.createSpecification(moduleId, { testTagsFilter: tags });
    }),
  );
  await vitest.close();
  if (script !== undefined) await step(script, () => run(process.execPath, [script]));
  if (unhandledErrors.length > 0 || !testModules.every((file) => file.ok())) throw new Error("Some tests failed.");
});
