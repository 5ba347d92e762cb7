// The names that a rollback gives to its step records. A handler cannot use them for its own steps.

/** The name of the record that marks the beginning of a job's rollback. */
export const rollbackName = "~rollback";
/** An undo has the name of its step, followed by this text. */
export const undoSuffix = "~undo";
