// Rejects empty flags, arguments and environment variables before a command runs. An empty value usually comes from a
// shell variable that is not set, and treating it as absent would make the command apply to more than the user meant.

import type { Command } from "commander";
import type { CommandSpec } from "../core/command.js";
import { usageFailure } from "../core/failure.js";
import type { Io } from "../core/io.js";

/** Scripts written for Corvo 0.3 pass these common flags with an empty value, which selects the default. */
const lenientCommonFlags = ["--api-key", "--log-level"];
/** The environment variables that choose where a command acts, by the flags that override them. */
const targetVariables = { server: "CORVO_SERVER", context: "CORVO_CONTEXT", namespace: "CORVO_NAMESPACE" };

const isBlank = (value: unknown): boolean => typeof value === "string" && value.trim() === "";

/** Throws a usage error for the first empty value that the command's declaration does not allow. */
export function rejectEmptyValues(spec: CommandSpec, command: Command, env: Io["env"]): void {
  rejectEmptyFlags(spec, command);
  if (spec.raw) return; // The command parses and checks its own arguments.
  for (const [i, argument] of command.registeredArguments.entries())
    if ([command.processedArgs[i]].flat().some(isBlank) && !spec.argsMayBeEmpty?.includes(argument.name()))
      throw usageFailure(`the argument <${argument.name()}> is empty`, "give it a value");
  if (spec.offline) return;
  for (const [flag, variable] of Object.entries(targetVariables))
    if (isBlank(env[variable]) && command.optsWithGlobals()[flag] === undefined)
      throw usageFailure(`${variable} is empty`, "give it a value, or unset it");
}

function rejectEmptyFlags(spec: CommandSpec, command: Command): void {
  const lenient = spec.flags?.filter((flag) => flag.mayBeEmpty).map((flag) => flag.flags) ?? [];
  const hint = "give it a value, or leave it out";
  for (let level: Command | null = command; level !== null; level = level.parent)
    for (const option of level.options)
      for (const value of [level.getOptionValue(option.attributeName()) ?? []].flat()) {
        if (isBlank(value) && !lenient.includes(option.flags) && !lenientCommonFlags.includes(option.long!))
          throw usageFailure(`${option.long} is empty`, hint);
        // Without quotes, an empty variable disappears, and `--note $NOTE --dry-run` would not be a dry run.
        if (command.options.some(({ long }) => long === String(value).split("=")[0]))
          throw usageFailure(`${option.long} has no value before ${value}`, hint);
      }
}
