// Runs the last stage of deploy/Dockerfile without a container engine. This machine's /usr stands in for the base image
// and for what apt-get adds to it. /usr/local is empty, and the result has neither the checkout nor a home folder. It needs root.
import { readFileSync } from "node:fs";
import { root } from "../docs/pages.js";

const text = readFileSync(`${root}deploy/Dockerfile`, "utf8").replaceAll("\\\n", "");

/** The command of the image's health check. */
export const healthCheck: string[] = JSON.parse(/^HEALTHCHECK .* CMD (.*)$/m.exec(text)![1]);

/**
 * Returns a command that builds the stage in `folder` and then runs its default command, as the image's user and on a
 * read-only file system. `packages` stands in for the folder that the first stage fills.
 */
export function imageCommand(packages: string, folder: string): string[] {
  const stage = text.slice(text.lastIndexOf("\nFROM "));
  const instructions = [...stage.matchAll(/^([A-Z]+) (.*)$/gm)].map(([, name, value]) => ({ name, value }));
  const find = (wanted: string): string => instructions.find(({ name }) => name === wanted)!.value;
  const quote = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;

  const steps = instructions.flatMap(({ name, value }) => {
    if (name === "ENV") return `export ${value}`;
    if (name === "RUN" && !value.startsWith("apt-get ")) return `chroot . sh -c ${quote(value)}`;
    if (name !== "COPY") return [];
    const paths = value.split(" ").filter((word) => !word.startsWith("--"));
    const target = `.${paths.pop()}`;
    return `mkdir -p ${target}; cp ${paths.map((path) => path.replace(/^\/packages/, packages)).join(" ")} ${target}`;
  });
  const defaultCommand: string[] = [...JSON.parse(find("ENTRYPOINT")), ...JSON.parse(find("CMD"))];
  const script = `export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
    mount -t tmpfs -o mode=755 image ${folder}; cd ${folder}
    mkdir -p usr/local/bin usr/local/lib proc dev; mount --bind /proc proc; mount --rbind /dev dev
    for path in bin lib lib64 usr/bin usr/lib; do mkdir $path; mount --bind -o ro /$path $path; done
    ${steps.join("\n")}
    volume=.${find("VOLUME")}; mount -t tmpfs -o "$(stat -c uid=%u,gid=%g,mode=%a $volume)" volume $volume
    mount -o remount,ro ${folder}
    exec chroot --userspec=${find("USER")} . ${defaultCommand.map(quote).join(" ")}`;
  return ["unshare", "--mount", "sh", "-ec", script];
}
