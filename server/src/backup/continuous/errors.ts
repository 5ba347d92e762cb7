// The errors of continuous backup. Their messages are written for operators.

/** An error that prevents a backup, a restore or a start. `hint` tells the operator what to do about it. */
export class BackupError extends Error {
  override name = "BackupError";

  constructor(
    message: string,
    readonly hint: string,
  ) {
    super(message);
  }
}

/** An object is missing, has been changed, or does not fit the others. Another base may avoid it. */
export class ObjectDamaged extends BackupError {
  constructor(path: string, what: string) {
    super(`the backup's object ${path} ${what}`, "recover the object from the bucket's versions or from a copy");
  }
}

/** The bucket has log entries of this cluster that this node does not have, or a later timeline has replaced this cluster's. */
export class HistoryDiffers extends BackupError {
  constructor(number: number, kind: "log entry" | "timeline" = "log entry", how = "rolled back or copied") {
    super(
      `the backup has changes that this data directory lacks (${kind} ${number}), so the directory was ${how}`,
      "restore the backup into an empty data directory; to continue with this directory instead, give --backup-url a new prefix",
    );
  }
}

/** A store's request has failed for a reason that may pass, such as the status 503 or a lost connection. */
export class TemporaryFailure extends Error {}

/** Use this with `catch` to treat a damaged object as absent. */
export function ignoreDamage(cause: unknown): undefined {
  if (cause instanceof ObjectDamaged) return undefined;
  throw cause;
}
