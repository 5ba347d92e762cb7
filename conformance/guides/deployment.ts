import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { parse } from "yaml";
import { lint, lintCompose, root, run } from "../deploy/programs.js";
import { healthCheck } from "../install/image.js";
import type { Check } from "./row.js";

const composeFile = () => readFileSync(join(root, "deploy/docker-compose.yml"), "utf8");

/** Checks of the files in deploy/ that need no Docker daemon. */
export const deployment: Record<"dockerfile" | "compose" | "command", Check> = {
  async dockerfile() {
    await lint("hadolint", join(root, "deploy/Dockerfile"));
    const text = readFileSync(join(root, "deploy/Dockerfile"), "utf8");
    expect(text.match(/^FROM /gm)?.length).toBeGreaterThan(1);
    // Every file that is copied from the checkout exists.
    for (const [, from] of text.matchAll(/^COPY (?!--from)(\S+) /gm)) expect(existsSync(join(root, from))).toBe(true);
  },
  async compose() {
    await lintCompose("docker-compose.yml");
    const { services, volumes } = parse(composeFile());
    expect(existsSync(join(root, "deploy", services.corvo.build.context, services.corvo.build.dockerfile))).toBe(true);
    expect(services.corvo.volumes).toEqual([`${Object.keys(volumes)[0]}:/data`]);
    // Without a credential, the server would respond only inside its own container.
    expect(services.corvo.environment.CORVO_ADMIN_PASSWORD).toMatch(/\S{16}/);
  },
  async command(reader) {
    const text = readFileSync(join(root, "deploy/Dockerfile"), "utf8");
    const words = ["ENTRYPOINT", "CMD"].flatMap(
      (name) => JSON.parse(new RegExp(`^${name} (.*)$`, "m").exec(text)?.[1] ?? "[]") as string[],
    );
    const { process } = await reader.startProcess(words.join(" ").replace("/data", "data/image"));
    await run("env", [`CORVO_BIND=:${process.port}`, ...healthCheck]);
    expect(await process.signal("SIGTERM")).toBe(0);
  },
};
