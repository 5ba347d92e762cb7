// Text from jobs and workers can contain characters that steer a terminal, or that reverse the text after them. This file
// makes those characters visible, so that a reviewer reads what the job really says.

// biome-ignore lint/suspicious/noControlCharactersInRegex: the CLI's own colors start with a control character
const unsafe = /(?<keep>\t|\r?\n|\u001b\[(?:1|2|22|3[12369])m)|[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu;

/**
 * Escapes control characters in the same way as JSON, so that printed JSON keeps its meaning. It leaves tabs, line breaks
 * and the colors that the CLI uses.
 */
export function escapeControls(text: string): string {
  return text.replace(
    unsafe,
    (found, keep?: string) => keep ?? `\\u${found.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
