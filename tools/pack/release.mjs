// Builds the folder of a release. It has no subfolders, because each file becomes a download of a GitHub release.
import { createHash } from "node:crypto";
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { root, run, step } from "../lib.mjs";
import { checksumsFile, manifestFile, notesFile, registryFilesOf } from "../release-steps.mjs";
import { executableFiles } from "./executable.mjs";
import { packCli } from "./npm.mjs";
import { packAll, packages } from "./packages.mjs";
import { platforms, subfolderOf } from "./platforms.mjs";
import { packedReadme } from "./readme.mjs";
import { version, writeJson } from "./sbom.mjs";
import { listFiles, staged } from "./stage.mjs";

const archiveOf = (platform) => `corvo-${version}-${platform}.tar.gz`;
const sbomOf = (platform) => `corvo-${version}-${platform}.cdx.json`;
const chartFile = `corvo-chart-${version}.tgz`;
const siteFile = `corvo-docs-${version}.tar.gz`;

/** The files from `deploy` that are downloads as they are. */
const operatorFiles = [
  { name: "corvo.service", source: "deploy/systemd/corvo.service", about: "The systemd unit" },
  { name: "alerts.yml", source: "deploy/prometheus/alerts.yml", about: "The alerting rules for Prometheus" },
  { name: "grafana-dashboard.json", source: "deploy/grafana/corvo.json", about: "The dashboard for Grafana" },
];

/** Returns the names of all files in a release of the version `released`. */
function filesOfRelease(released) {
  const ofThisVersion = [
    ...[...Object.keys(platforms), "portable"].map(archiveOf),
    ...Object.keys(platforms).map(sbomOf),
    ...Object.values(registryFilesOf(version)).flat(),
    chartFile,
    siteFile,
  ];
  const versioned = ofThisVersion.map((file) => basename(file).replace(version, released));
  return [...versioned, ...operatorFiles.map(({ name }) => name), manifestFile, notesFile, checksumsFile];
}

/** Creates `folder`, or deletes the earlier release in it. If it has anything else, this throws and deletes nothing. */
export function emptyReleaseFolder(folder) {
  mkdirSync(folder, { recursive: true });
  const entries = readdirSync(folder, { withFileTypes: true });
  const manifest = entries.find((entry) => entry.name === manifestFile && entry.isFile());
  const released =
    manifest && /"version": "([\d.]+)",\s*"commit"/.exec(readFileSync(join(folder, manifestFile), "utf8"));
  const known = released ? filesOfRelease(released[1]) : [];
  const other = entries.find((entry) => !entry.isFile() || !known.includes(entry.name));
  if (other !== undefined)
    throw new Error(`${join(folder, other.name)} is not part of a release\nhint:  pass an empty or new folder to --to`);
  for (const { name } of entries) rmSync(join(folder, name));
}

/** Writes a release of a checkout that is already built to `folder`, replacing an earlier release there. */
export async function prepareRelease(folder, commit) {
  emptyReleaseFolder(folder);
  writeJson(join(folder, manifestFile), { version, commit });
  writeFileSync(join(folder, notesFile), releaseNotes());
  await packOperatorFiles(folder);
  await step("build the documentation site", () => packSite(folder));
  await staged(async ({ folder: packed }) => {
    await packAll(packed, {});
    for (const file of Object.values(registryFilesOf(version)).flat())
      copyFileSync(join(packed, file), join(folder, basename(file)));
    for (const platform of [...Object.keys(platforms), "portable"])
      await step(`pack ${archiveOf(platform)}`, () => packPlatform(folder, packed, platform));
  });
  writeFileSync(join(folder, checksumsFile), checksumsOf(folder));
}

/** Writes a platform's archive, which unpacks to the folder `corvo-packages` that the documentation installs from. */
function packPlatform(folder, packed, platform) {
  return staged(async (stage) => {
    const add = (from, file) => stage.copy(join(from, file), `corvo-packages/${file}`);
    const addPackages = (from, names) => {
      for (const file of readdirSync(from))
        if (names.some((name) => packages[name].archives.test(file))) add(from, file);
    };
    addPackages(packed, ["sdk", "testing", "python"]);
    add(packed, "go");
    stage.copy("LICENSE", "corvo-packages/LICENSE");
    if (platform in platforms) {
      const own = join(packed, subfolderOf(platform));
      addPackages(own, ["executable", "wheel"]);
      add(own, `corvo-cli-${platform}-${version}.tgz`);
      stage.write("corvo-packages/Dockerfile", dockerfileForPackages());
      copyFileSync(join(own, executableFiles.sbom), join(folder, sbomOf(platform)));
    }
    await packCli(join(stage.folder, "corvo-packages"), 6, platform);
    await compress(stage.folder, join(folder, archiveOf(platform)));
  });
}

/** Returns the last stage of our Dockerfile, changed to take the executable from its own folder. */
export function dockerfileForPackages() {
  const text = readFileSync(join(root, "deploy/Dockerfile"), "utf8");
  const stage = text.slice(text.lastIndexOf("\nFROM ")).replaceAll(/--from=build |\/packages\//g, "");
  return `# Builds an image from the executable in this folder: docker build -t corvo .${stage}`;
}

export async function packOperatorFiles(folder) {
  for (const { name, source } of operatorFiles) copyFileSync(join(root, source), join(folder, name));
  // A packaged chart is an archive of the chart's folder, so a release does not need Helm.
  await staged((stage) => {
    stage.copy("deploy/helm/corvo", "corvo");
    return compress(stage.folder, join(folder, chartFile));
  });
}

async function packSite(folder) {
  await run(process.execPath, ["tools/docs.mjs", "--build"]);
  await staged((stage) => {
    stage.copy("docs/.vitepress/dist", "corvo-docs");
    return compress(stage.folder, join(folder, siteFile));
  });
}

/** Archives everything in `folder`. The archive lists no folders, so that Helm can read it too. */
function compress(folder, archive) {
  return run("tar", ["--owner=0", "--group=0", "--numeric-owner", "-czf", archive, ...listFiles(folder)], {
    cwd: folder,
  });
}

/** Returns the newest entry of the changelog, followed by a guide to the downloads. */
export function releaseNotes(changelog = packedReadme("CHANGELOG.md")) {
  const [, entry] = changelog.split(/^## .*\n/m);
  const forPlatform = ([name, { description }]) => [archiveOf(name), `The server and all SDKs for ${description}`];
  const downloads = [
    ...Object.entries(platforms).map(forPlatform),
    [
      archiveOf("portable"),
      "The server and all SDKs for macOS and Alpine, where the server needs Node.js 26.15 or newer",
    ],
    [chartFile, "The Helm chart"],
    ...operatorFiles.map(({ name, about }) => [name, about]),
    [siteFile, "The documentation, as a site for any static web server"],
    ...Object.keys(platforms).map((name) => [sbomOf(name), `The software bill of materials (SBOM) for ${name}`]),
    [checksumsFile, "The checksums of all other files"],
  ];
  // GitHub shows each line break of a release's text, so this joins the lines of a paragraph or a list item.
  const unwrapped = entry
    .trim()
    .replaceAll(/^```.*?^```|(?<=\S)\n *(?=[^\s#|-])(?!```|\d+\. )/gms, (match) =>
      match.startsWith("```") ? match : " ",
    );
  return `${unwrapped.replaceAll(/^###/gm, "##")}

## Downloads

Most people need only the archive for their platform. Unpack it with \`tar -xzf FILE -C ~\`, which creates \`~/corvo-packages\`, and follow the page "Install Corvo" in the documentation.

| File | Content |
| --- | --- |
${downloads.map(([name, about]) => `| \`${name}\` | ${about} |`).join("\n")}

The remaining files are the packages as they go to npm and PyPI, and \`${manifestFile}\`, which names the release's commit.
`;
}

/** Returns the checksums of a release's files in the format of `sha256sum`. */
export function checksumsOf(folder) {
  const digest = (file) =>
    createHash("sha256")
      .update(readFileSync(join(folder, file)))
      .digest("hex");
  const files = listFiles(folder).filter((file) => file !== checksumsFile);
  return files.map((file) => `${digest(file)}  ${file}\n`).join("");
}
