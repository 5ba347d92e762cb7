// Collects what an operator must know before a restore, such as revoked keys that the backup would bring back.
import type { Engine } from "@corvo/engine";
import { type Clock, systemClock } from "@corvo/protocol";
import type { BackupContent } from "@corvo/replica";

type Keys = Pick<Engine, "apiKeys" | "authSecret">;

const namesMax = 100;
const authenticationOffWarning =
  "the backup was taken before the first API key was created, so authentication is off after the restore, unless the server's settings include an admin password or single sign-on";

/**
 * Inspects a backup while it is being read, and collects the warnings that an operator should see about restoring it.
 */
export class RestoreWarnings {
  private keys = new Map<string, string>();
  private hadKeys = false;
  /** All warnings except those about API keys. A set prevents duplicates when the backup is read more than once. */
  private readonly others = new Set<string>();

  /**
   * With `acceptsInconsistent`, a backup whose state is inconsistent causes a warning instead of an error. Only an
   * offline restore may set it, because an API request must never load an inconsistent state into a running server.
   */
  constructor(
    private readonly acceptsInconsistent = false,
    private readonly clock: Clock = systemClock,
  ) {}

  add(warning: string): void {
    this.others.add(warning);
  }

  /** Wraps one shard's part of a backup, so that this class can collect warnings while that part is being read. */
  watch(part: BackupContent): BackupContent {
    const shard = part.place?.shard ?? 0;
    const accept = (what: string): void =>
      void this.others.add(`the state of shard ${shard} is inconsistent, and was accepted anyway: ${what}`);
    return {
      ...part,
      onInconsistent: this.acceptsInconsistent ? accept : undefined,
      onWarning: (warning) => this.others.add(warning),
      onExamined: (engine) => {
        if (shard !== 0) return;
        this.keys = validKeys(engine, this.clock.nowMs());
        this.hadKeys = hadKeys(engine);
      },
    };
  }

  /** Returns the warnings that also matter if the backup is only verified. */
  aboutData(): string[] {
    return [...this.others];
  }

  /**
   * Returns the warnings to show for a restore, including a list of the API keys that will be valid afterwards. If you
   * pass the server's current state as `replaced`, keys that are already valid now are left out of that list.
   */
  sentences(replaced?: Keys): string[] {
    if (replaced && hadKeys(replaced) && !this.hadKeys) return [...this.others, authenticationOffWarning];
    const valid = replaced && validKeys(replaced, this.clock.nowMs());
    const names = [...this.keys].filter(([hash]) => !valid?.has(hash)).map(([, name]) => name);
    if (names.length === 0) return [...this.others];
    const more = names.length > namesMax ? ` and ${names.length - namesMax} more` : "";
    const what =
      valid === undefined
        ? "these API keys are valid after the restore, even if they were revoked after the backup was taken"
        : "these API keys are not valid now, but the restore makes them valid again";
    return [...this.others, `${what}: ${names.slice(0, namesMax).join(", ")}${more}`];
  }
}

/** Reports whether the server has ever had an enabled API key. */
function hadKeys(engine: Keys): boolean {
  return engine.authSecret()?.hadKeys === true;
}

/** Returns the names of the valid keys, by their hashes. */
function validKeys(engine: Keys, nowMs: number): Map<string, string> {
  const found = new Map<string, string>();
  for (const { command: r } of engine.apiKeys()) {
    if (r.disabled || (r.expiresAtMs !== 0n && r.expiresAtMs <= nowMs)) continue;
    const name = JSON.stringify(r.name);
    const namespace = JSON.stringify(r.namespace);
    found.set(r.keyHash, `${name} in ${namespace}`);
  }
  return found;
}
