// Describes one setting of the server, which can be given as a flag, as an environment variable or in the configuration
// file.

/** One setting of the server: a command line flag, an environment variable and a key of the configuration file. */
export interface ServerFlag {
  /**
   * Without dashes. The file uses the same name; the environment variable is `CORVO_` and the name in upper case with
   * underscores.
   */
  name: string;
  kind: "text" | "bool" | "int" | "duration" | "bytes";
  /** In the form in which users type it. */
  default: string;
  description: string;
  /** Minimum of an int, a duration (ms) or bytes. */
  min?: number;
  /** Maximum of an int, a duration (ms) or bytes. */
  max?: number;
  oneOf?: readonly string[];
  /** Set for flags that are accepted only for compatibility. The text is logged once at start if the flag is given. */
  ignored?: string;
  /** Leaves the flag out of the help and the reference. Set it if only tests or scripts for Corvo 0.3 use the flag. */
  hidden?: boolean;
}

export function environmentName(flag: ServerFlag): string {
  return `CORVO_${flag.name.toUpperCase().replaceAll("-", "_")}`;
}
