// Parses YAML configuration files.
import { createRequire } from "node:module";

/** Parses YAML text. The library is loaded on first use, because most servers start without a configuration file. */
export function parseYaml(text: string): unknown {
  const yaml: typeof import("yaml") = createRequire(import.meta.url)("yaml");
  return yaml.parse(text);
}
