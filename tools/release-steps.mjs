// The commands of a release, in their order. tools/release.mjs runs or prints them.
import { join } from "node:path";
import { platforms, registrySubfolder, subfolderOf } from "./pack/platforms.mjs";

/** The API of the newest release. `npm run lint` rejects changes that break its clients. */
export const releasedApi = "proto/baseline/released.binpb";

/** Go finds the version of a module by a tag that begins with its folder. */
const goModules = ["gen", "sdks/go", "sdks/go/corvootel"];

export const tagsOf = (version) => [`v${version}`, ...goModules.map((folder) => `${folder}/v${version}`)];

const forEachPlatform = (fileOf) => Object.keys(platforms).map((name) => join(subfolderOf(name), fileOf(name)));

/** The files that go to the registries. Each package comes after the packages that it depends on. */
export const filesOf = (version) => ({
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

/** Commands by the name of their step. Only the last step sends anything, so a failure before it can be undone. */
export function stepsOf(version, folder, remote) {
  const { npm, pypi } = filesOf(version);
  const at = (file) => `${folder}/${file}`;
  const tags = tagsOf(version);
  return {
    "check the tools": [
      ["npm", "whoami"],
      ["twine", "--version"],
      ["git", "push", "--dry-run", remote, "HEAD"],
    ],
    "write the version and its API": [
      ["node", "tools/lint-proto.mjs"], // against the release before
      ["node", "tools/set-version.mjs", version],
      ["node", "tools/generate.mjs", "openapi"],
      ["buf", "build", "proto", "--exclude-source-info", "-o", releasedApi],
    ],
    "build and test the packages": [
      ["node", "tools/pack.mjs", "--to", folder],
      ["env", `CORVO_TEST_PACKAGES=${folder}`, "CORVO_PROVE_SECONDS=1", "vitest", "run", "conformance/install"],
      ["twine", "check", ...pypi.map(at)],
    ],
    "commit and tag": [
      ["git", "commit", "--all", "--allow-empty", "-m", `release: ${version}`],
      ...tags.map((tag) => ["git", "tag", "-m", `Corvo ${version}`, tag]),
    ],
    publish: [
      ...npm.map((file) => ["npm", "publish", "--access", "public", `./${at(file)}`]),
      ["twine", "upload", "--skip-existing", ...pypi.map(at)],
      ["git", "push", "--atomic", remote, "HEAD", ...tags],
    ],
  };
}

/** A command as a shell reads it. */
export const lineOf = (command) => command.map((word) => (word.includes(" ") ? `"${word}"` : word)).join(" ");

/** Runs commands until one fails. Its error lists what is left, because a registry takes no version twice. */
export async function runAll(commands, run) {
  for (const [at, [program, ...args]] of commands.entries())
    await run(program, args).catch((cause) => {
      const left = commands.slice(at).map((command) => `  ${lineOf(command)}`);
      throw new Error([cause.message, "hint:  these commands finish the release:", ...left].join("\n"));
    });
}
