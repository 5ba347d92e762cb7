// Recognizes the errors that browsers describe only with a text.

/** Returns true if a script could not be downloaded. The first text is Chromium's and Firefox's, the second Safari's. */
export const isScriptMissing = ({ message }: Error): boolean =>
  /dynamically imported module|Importing a module script failed/.test(message);
