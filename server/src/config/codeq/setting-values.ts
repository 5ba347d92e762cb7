// Looks up the raw values of codeQ's settings in the environment and in the configuration file.

/** Reads settings by codeQ's names, such as `port` or `raft.selfId`. The environment takes precedence over the file. */
export class SettingValues {
  constructor(
    private readonly file: Readonly<Record<string, unknown>>,
    private readonly env: Readonly<Record<string, string | undefined>>,
    /** Maps the name of each setting to its environment variables. */
    private readonly variables: Readonly<Record<string, readonly string[]>>,
  ) {}

  inFile(name: string): unknown {
    return name.split(".").reduce<unknown>((within, key) => Object(within)[key], this.file);
  }

  value(name: string): unknown {
    const variable = this.variables[name]?.find((one) => (this.env[one] ?? "") !== "");
    return variable === undefined ? this.inFile(name) : this.env[variable];
  }

  /** Reads an environment variable that has no equivalent in the file. */
  variable(name: string): string {
    return this.env[name]?.trim() ?? "";
  }

  text(name: string): string {
    const value = this.value(name);
    return value === undefined || value === null || typeof value === "object" ? "" : String(value).trim();
  }

  isOn(name: string): boolean {
    return isTrue(this.text(name));
  }

  positive(name: string, otherwise: number): number {
    const value = Number(this.text(name));
    return Number.isInteger(value) && value > 0 ? value : otherwise;
  }

  /** Reads a setting that is a mapping in the file, or a text such as `key=value,key=value`. */
  pairs(name: string): Map<string, string> {
    const value = this.value(name);
    const pairs =
      typeof value === "string" ? value.split(",").map((pair) => pair.split("=")) : Object.entries(Object(value));
    const texts = pairs.map(([key, text]) => [String(key).trim(), String(text ?? "").trim()] as const);
    return new Map(texts.filter(([, text]) => text !== ""));
  }
}

export function isTrue(text: string): boolean {
  return ["true", "1", "yes"].includes(text);
}
