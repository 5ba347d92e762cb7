// `corvo apply` and `corvo export-config` keep a namespace's settings in a file. Their logic is in ../settings, and is
// loaded only when they run.

import type { CommandSpec } from "../core/command.js";

export const apply: CommandSpec = {
  name: "apply",
  args: "<file>",
  summary: "make a namespace's settings match a YAML or JSON file",
  mutates: true,
  examples: ["corvo apply corvo.yaml", "corvo apply corvo.yaml --dry-run", "corvo apply corvo.yaml --prune --yes"],
  flags: [{ flags: "--prune", description: "also remove what the server has and a section of the file does not" }],
  notes: [
    "The file can have the sections queues, limits, schedules, budgets, webhooks and roles. Get one to start from with corvo export-config. Pass - to read standard input.",
    "Everything is checked before the first change. A field that you leave out returns to its default, but a pause stays. No queue is ever deleted. A shorter retention deletes jobs, so you are asked to confirm it, and scripts must pass --yes.",
    "With --dry-run, the exit code is 10 if there is a difference.",
  ],
  async run(session, [file], flags) {
    const { applySettings } = await import("../settings/apply.js");
    return await applySettings(session, file, flags.prune === true);
  },
};

export const exportConfig: CommandSpec = {
  name: "export-config",
  summary: "print a namespace's settings as a file for corvo apply",
  examples: ["corvo export-config", "corvo export-config -o json", "corvo export-config --schema"],
  flags: [
    { flags: "--webhook-urls", description: "include the URLs of webhooks, which may contain credentials" },
    { flags: "--schema", description: "print the file's JSON Schema for editors instead, without a server" },
  ],
  notes: [
    "The file has neither the secrets nor the URLs of webhooks. It names an environment variable for each, which corvo apply reads.",
  ],
  async run(session, _args, flags) {
    const { exportSettings, printSchema } = await import("../settings/export.js");
    return flags.schema ? printSchema(session) : await exportSettings(session, flags.webhookUrls === true);
  },
};
