/** Runs a limited number of tasks at once for each key. The others wait in the order of their arrival. */
export class FewAtATime {
  readonly #lines = new Map<string, { running: number; waiting: Set<() => void> }>();

  /** `begin` starts a task that has waited. Tasks that need not wait for anything themselves would otherwise all run at once. */
  constructor(
    private readonly max: number,
    private readonly begin = (task: () => void): void => task(),
  ) {}

  async run<T>(task: () => Promise<T>, key = ""): Promise<T> {
    const line = this.#lines.get(key) ?? { running: 0, waiting: new Set() };
    this.#lines.set(key, line);
    if (line.running < this.max) line.running++;
    else await new Promise<void>((resolve) => line.waiting.add(resolve));
    try {
      return await task();
    } finally {
      const [next] = line.waiting;
      if (line.waiting.delete(next)) this.begin(next);
      else if (--line.running === 0) this.#lines.delete(key);
    }
  }
}
