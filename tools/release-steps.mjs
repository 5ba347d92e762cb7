// The commands that publish a prepared release, in their order. tools/release.mjs runs them.
import { basename, join } from "node:path";
import { platforms, registrySubfolder, subfolderOf } from "./pack/platforms.mjs";

/** The API of the newest release. `npm run lint` rejects changes that break its clients. */
export const releasedApi = "proto/baseline/released.binpb";

export const checksumsFile = "SHA256SUMS";
export const notesFile = "RELEASE-NOTES.md";
/** Names the version and the commit from which a release was prepared. */
export const manifestFile = "release.json";

/** Go finds the version of a module by a tag that begins with its folder. */
const goModules = ["gen", "sdks/go", "sdks/go/corvootel"];

export const tagsOf = (version) => [`v${version}`, ...goModules.map((folder) => `${folder}/v${version}`)];

const forEachPlatform = (fileOf) => Object.keys(platforms).map((name) => join(subfolderOf(name), fileOf(name)));

/** The files of `npm run pack` that go to the registries. Each package comes after those that it depends on. */
export const registryFilesOf = (version) => ({
  npm: [
    `corvo-sdk-${version}.tgz`,
    ...forEachPlatform((name) => `corvo-cli-${name}-${version}.tgz`),
    `${registrySubfolder}/corvo-cli-${version}.tgz`,
    `corvo-testing-${version}.tgz`,
  ],
  pypi: [
    `corvo_sdk-${version}-py3-none-any.whl`,
    `corvo_sdk-${version}.tar.gz`,
    ...forEachPlatform((name) => `corvo_server-${version}-py3-none-${platforms[name].wheel}.whl`),
  ],
});

/**
 * Returns the commands by the name of their step. `files` are the names of all files in `folder`, and `repository` is a
 * Git URL. Only the last step sends anything, so a failure before it can be undone.
 */
export function stepsOf(version, folder, files, repository) {
  const { npm, pypi } = registryFilesOf(version);
  const at = (file) => join(folder, basename(file));
  const tags = tagsOf(version);
  const page = ["--repo", repository, "--verify-tag", "--title", `Corvo ${version}`, "--notes-file", at(notesFile)];
  return {
    "check the tools": [
      ["npm", "whoami"],
      ["gh", "auth", "status"],
      ["git", "push", "--dry-run", repository, `HEAD:refs/tags/${tags[0]}`],
    ],
    "test the files": [
      ["twine", "check", ...pypi.map(at)],
      ["node", "tools/build.mjs"], // The tests use the checkout's command line as their client.
      ["env", `CORVO_TEST_RELEASE=${folder}`, "CORVO_PROVE_SECONDS=1", "vitest", "run", "conformance/install"],
    ],
    tag: tags.map((tag) => ["git", "tag", "-m", `Corvo ${version}`, tag]),
    publish: [
      ...npm.map((file) => ["npm", "publish", "--access", "public", at(file)]),
      ["twine", "upload", "--skip-existing", ...pypi.map(at)],
      ["git", "push", "--atomic", repository, ...tags],
      ["gh", "release", "create", tags[0], ...page, ...files.map(at)],
    ],
  };
}

/** A command as a shell reads it. */
const lineOf = (command) => command.map((word) => (word.includes(" ") ? `"${word}"` : word)).join(" ");

/** Runs commands until one fails. Its error lists what is left, because a registry takes no version twice. */
export async function runAll(commands, run) {
  for (const [at, [program, ...args]] of commands.entries())
    await run(program, args).catch((cause) => {
      const left = commands.slice(at).map((command) => `  ${lineOf(command)}`);
      throw new Error([cause.message, "hint:  these commands finish the release:", ...left].join("\n"));
    });
}
