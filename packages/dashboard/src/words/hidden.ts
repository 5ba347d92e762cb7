// Tells data that the server hides from this user apart from data that a job does not have.

export const hiddenNote = "You lack the permission data:read.";

/** Returns the word to show in place of a field, if the server has left that field out. */
export function ifHidden({ hiddenFields }: { hiddenFields: readonly string[] }, field: string): string | undefined {
  return hiddenFields.includes(field) ? "(hidden)" : undefined;
}
