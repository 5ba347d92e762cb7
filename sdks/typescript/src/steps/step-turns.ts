// Decides which branch of a handler may run its own code. Only one does at a time, and the order depends only on the
// numbers that the server has given to outcomes, so every replay takes the same turns.

/** The handler, or one function in a group. */
export class Branch {
  /** The full name of the call that the branch is making. */
  openCall: string | undefined;
  hasEnded = false;
  /**
   * True once calls have overlapped or were not awaited.
   * The branch's calls then never settle, because an unhandled rejection would end the process.
   */
  isFrozen = false;

  /** `prefix` comes before the names of the branch's calls, as in `prepare/money/`. */
  constructor(readonly prefix: string) {}
}

interface Waiter {
  readonly branch: Branch;
  readonly resume: () => void;
  /** How many of the steps that it waits for have no outcome yet. */
  missing: number;
  /** The highest number among their outcomes. */
  version: number;
}

export class Turns {
  /** New branches, and branches whose group has ended. They go first. */
  private readonly ready: Waiter[] = [];
  /** The branches that have their outcomes, with the lowest number last. */
  private readonly answered: Waiter[] = [];
  /** The branches that still lack an outcome. */
  private readonly blocked = new Set<Waiter>();
  private readonly byStep = new Map<string, Waiter>();

  constructor(
    /** The branch that has the turn. */
    public holder: Branch | undefined,
    private readonly onRelease: () => void,
  ) {}

  get canMove(): boolean {
    return this.ready.length > 0 || this.answered.length > 0;
  }

  /** How many outcomes must arrive before a branch may be able to move. */
  get outcomesNeeded(): number {
    return this.blocked.size === 1 ? [...this.blocked][0].missing : 1;
  }

  release(branch: Branch): void {
    if (this.holder === branch) this.holder = undefined;
    this.onRelease();
  }

  /** Resolves when a branch that needs no outcome has the turn. */
  enqueue(branch: Branch): Promise<void> {
    return new Promise((resume) => this.ready.push({ branch, resume, missing: 0, version: 0 }));
  }

  /** Gives up the turn until the open steps have outcomes. `version` is the highest number among the finished ones. */
  block(branch: Branch, openSteps: readonly string[], version: number): Promise<void> {
    this.release(branch);
    return new Promise((resume) => {
      const waiter = { branch, resume, missing: openSteps.length, version };
      for (const name of openSteps) this.byStep.set(name, waiter);
      if (waiter.missing === 0) this.addAnswered(waiter);
      else this.blocked.add(waiter);
    });
  }

  onOutcome(step: string, version: number): void {
    const waiter = this.byStep.get(step);
    if (!waiter) return;
    this.byStep.delete(step);
    waiter.version = Math.max(waiter.version, version);
    if (--waiter.missing === 0 && this.blocked.delete(waiter)) this.addAnswered(waiter);
  }

  /** Lets every blocked branch move without its outcomes, so that it can be interrupted. */
  unblockAll(): void {
    for (const waiter of this.blocked) this.ready.push(waiter);
    this.blocked.clear();
  }

  /** Gives the turn to the next branch that can move, and returns false if there is none. */
  giveNext(): boolean {
    while (this.canMove) {
      const { branch, resume } = this.ready.shift() ?? this.answered.pop()!;
      if (branch.isFrozen) continue;
      this.holder = branch;
      resume();
      return true;
    }
    return false;
  }

  private addAnswered(waiter: Waiter): void {
    const place = this.answered.findLastIndex(({ version }) => version > waiter.version) + 1;
    this.answered.splice(place, 0, waiter);
  }
}
