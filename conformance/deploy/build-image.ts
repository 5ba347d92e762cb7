// Builds deploy/Dockerfile with Debian's buildah, which needs root but neither a container engine nor an image registry.
// A minimal Debian from debootstrap stands in for both base images, with this machine's Node and npm added to the first.
import { readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { install, root, run, unpackDebian } from "./programs.js";

export interface Image {
  /** The folder that holds the image's root file system. */
  files: string;
  config: { User: string; Env: string[]; Entrypoint: string[]; Cmd: string[]; Healthcheck: { Test: string[] } };
}

/** Builds the image from the checkout. It takes a few minutes, and about 3 GB in `folder`. */
export async function buildImage(folder: string): Promise<Image> {
  const tools = await unpackDebian("buildah", "debootstrap");
  const dockerfile = join(root, "deploy/Dockerfile");
  const [nodeImage, debianImage] = readFileSync(dockerfile, "utf8").match(/(?<=^FROM )\S+/gm)!;
  const release = /:(\w+)/.exec(debianImage)![1];
  const debian = await install(`debootstrap-${release}`, async (into) => {
    // The mount namespace keeps an interrupted debootstrap from leaving /proc mounted in the cache.
    await run("unshare", ["--mount", join(tools.folder, "usr/sbin/debootstrap"), "--variant=minbase", release, into], {
      env: { ...tools.env, DEBOOTSTRAP_DIR: join(tools.folder, "usr/share/debootstrap") },
    });
    for (const path of [
      "var/cache/apt/archives",
      "var/lib/apt/lists",
      "usr/share/doc",
      "usr/share/locale",
      "usr/share/man",
    ])
      rmSync(join(into, path), { recursive: true });
  });

  const storage = ["--storage-driver=vfs", `--root=${folder}/storage`, `--runroot=${folder}/run`];
  // Buildah starts copies of itself without LD_LIBRARY_PATH, so it gets its own cache of the dynamic linker.
  await run("ldconfig", ["-X", "-C", `${folder}/ld.so.cache`, ...tools.env.LD_LIBRARY_PATH!.split(":")]);
  const withLibraries = [
    "--mount",
    "sh",
    "-ec",
    'mount --bind "$0" /etc/ld.so.cache; exec "$@"',
    `${folder}/ld.so.cache`,
  ];
  const buildah = async (...args: string[]): Promise<string> =>
    (await run("unshare", [...withLibraries, `${tools.folder}/usr/bin/buildah`, ...storage, ...args])).stdout.trim();
  writeFileSync(join(folder, "policy.json"), '{"default": [{"type": "insecureAcceptAnything"}]}');
  const policy = `--signature-policy=${folder}/policy.json`;

  const base = await buildah("from", policy, "scratch");
  await buildah("copy", base, debian, "/");
  await buildah("config", "--env=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", base);
  await buildah("commit", policy, base, debianImage);

  const npm = realpathSync((await run("which", ["npm"])).stdout.trim());
  await buildah("copy", base, process.execPath, "/usr/local/bin/node");
  await buildah("copy", base, realpathSync("/usr/lib/x86_64-linux-gnu/libatomic.so.1"), "/usr/lib/libatomic.so.1");
  await buildah("copy", base, join(npm, "../.."), "/usr/local/lib/node_modules/npm");
  await run("ln", [
    "-s",
    "../lib/node_modules/npm/bin/npm-cli.js",
    `${await buildah("mount", base)}/usr/local/bin/npm`,
  ]);
  // The build downloads packages from this machine's registry, and trusts the same certificate authorities.
  const registry = (await run("npm", ["config", "get", "registry"])).stdout.trim();
  await buildah("copy", base, "/etc/ssl/certs/ca-certificates.crt", "/authorities.pem");
  await buildah("config", `--env=npm_config_registry=${registry}`, "--env=NODE_EXTRA_CA_CERTS=/authorities.pem", base);
  await buildah("commit", policy, "--rm", base, nodeImage);

  // Only Docker's image format has a health check.
  const flags = ["--isolation=chroot", "--pull-never", "--format=docker", `--ignorefile=${dockerfile}.dockerignore`];
  await buildah("build", policy, ...flags, `--file=${dockerfile}`, "--tag=corvo", root);
  return {
    files: await buildah("mount", await buildah("from", policy, "--pull-never", "corvo")),
    config: JSON.parse(await buildah("inspect", "--type=image", "corvo")).Docker.config,
  };
}
