// Describes one setting of the server, which can be given as a flag, as an environment variable or in the configuration
// file.

/** One setting of the server: a command line flag, an environment variable and a key of the configuration file. */
export interface ServerFlag {
  /**
   * The flag's name without the leading dashes, which is also its key in the configuration file. The environment
   * variable is `CORVO_` and the name in upper case with underscores.
   */
  name: string;
  kind: "text" | "bool" | "int" | "duration" | "bytes";
  /** The default value, written as a user would type it. */
  default: string;
  description: string;
  /** The lowest allowed value. The unit is milliseconds for a duration and bytes for a size. */
  min?: number;
  /** The highest allowed value. The unit is milliseconds for a duration and bytes for a size. */
  max?: number;
  oneOf?: readonly string[];
  /**
   * Set only for a flag that is accepted for compatibility and has no effect. The text explains why, and is logged at
   * startup if the user has given the flag a value other than its default.
   */
  ignored?: string;
  /** Leaves the flag out of the help and the reference. Set it if only tests or scripts for Corvo 0.3 use the flag. */
  hidden?: boolean;
}

export function environmentName(flag: ServerFlag): string {
  return `CORVO_${flag.name.toUpperCase().replaceAll("-", "_")}`;
}
