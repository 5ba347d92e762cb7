// Installs Symfony from Debian's packages, in place of `composer install`. They come from a newer Debian than the tests
// run on, because the SQS client in Debian 12 speaks only the old query protocol. They contain nothing but PHP code.
import { globSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "../../server/test/harness.js";
import { install, run } from "../deploy/programs.js";
import { writeFile } from "../docs/programs.js";

const release = "forky";
const packages = ["amazon-sqs-messenger", "console", "framework-bundle", "yaml"].map((name) => `php-symfony-${name}`);

/** Writes the project's `vendor/autoload.php`. */
export async function installSymfony(project: string): Promise<void> {
  const folder = await install(`symfony-${release}`, unpack);
  const loaders = globSync(`${folder}/usr/share/php/Symfony/{Bundle,Component}/**/autoload.php`);
  const lines = [
    "<?php",
    `set_include_path('${folder}/usr/share/php');`,
    "require_once 'Composer/InstalledVersions.php';",
    ...loaders.map((loader) => `require_once '${loader}';`),
    "spl_autoload_register(fn ($class) => str_starts_with($class, 'App\\\\') && require __DIR__.'/../src/'.substr($class, 4).'.php');",
  ];
  writeFile(join(project, "vendor/autoload.php"), lines.join("\n"));
}

/** apt gets its own sources and lists, so the machine's stay as they are. */
async function unpack(into: string): Promise<void> {
  const state = temporaryDirectory();
  mkdirSync(join(state, "partial"));
  const sources = join(temporaryDirectory(), "sources.list");
  const options = "target=Packages signed-by=/usr/share/keyrings/debian-archive-keyring.gpg";
  writeFileSync(sources, `deb [${options}] http://deb.debian.org/debian ${release} main\n`);
  const settings = [
    `Dir::Etc::SourceList=${sources}`,
    "Dir::Etc::SourceParts=/dev/null",
    `Dir::State::Lists=${state}`,
    "Dir::State::Status=/dev/null",
    `Dir::Cache=${temporaryDirectory()}`,
    "Dir::Cache::pkgcache=packages.bin",
  ].flatMap((setting) => ["--option", setting]);
  const apt = (...args: string[]) => run("apt-get", [...settings, ...args], { cwd: into });

  mkdirSync(into, { recursive: true });
  await apt("update", "--error-on=any");
  const { stdout } = await apt("install", "--simulate", "--no-install-recommends", ...packages);
  // Symfony asks one of Composer's classes which packages are installed.
  await apt("download", "composer", ...stdout.match(/(?<=^Inst )php-\S+/gm)!);
  for (const file of readdirSync(into)) {
    await run("dpkg-deb", ["--extract", file, "."], { cwd: into });
    rmSync(join(into, file));
  }
  // Debian's class loaders then find each other through PHP's include path.
  for (const loader of globSync(`${into}/usr/share/php/**/autoload.php`))
    writeFileSync(loader, readFileSync(loader, "utf8").replaceAll("/usr/share/php/", ""));
}
