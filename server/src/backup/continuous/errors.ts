// Defines the errors that continuous backup throws. Their messages are written for operators.

/**
 * An error that prevents a backup, a restore or the server's startup. `hint` tells the operator what to do about it.
 */
export class BackupError extends Error {
  override name = "BackupError";

  constructor(
    message: string,
    readonly hint: string,
  ) {
    super(message);
  }
}

/**
 * Thrown when an object in the backup is missing, corrupt, or inconsistent with other objects. A restore may still
 * succeed if it starts from a different base backup.
 */
export class ObjectDamaged extends BackupError {
  constructor(path: string, what: string, hint = "recover the object from the bucket's versions or from a copy") {
    super(`the backup's object ${path} ${what}`, hint);
  }
}

/** Thrown when the bucket lacks something that it had accepted. */
export class UploadLost extends BackupError {
  constructor(what: string) {
    super(
      `the bucket accepted ${what}, but has not stored it`,
      "check the storage service, and any proxy between it and this server",
    );
  }
}

/** Thrown when a takeover fails after it has replaced the bucket's owner, which cannot be undone. */
export class TakeoverUnfinished extends BackupError {
  readonly hasReplacedOwner = true;

  constructor(url: string, why: string) {
    super(
      `${why}; nothing was restored, but the previous server has already lost ${url}, and will reject all writes`,
      "run this command again; or, to go on with the previous server, restart it and follow its error",
    );
  }
}

/**
 * Thrown when a request to the object store fails for a temporary reason, such as HTTP status 503 or a lost connection.
 */
export class TemporaryFailure extends Error {}

/** Use this with `catch` to treat a damaged object as absent. */
export function ignoreDamage(cause: unknown): undefined {
  if (cause instanceof ObjectDamaged) return undefined;
  throw cause;
}
