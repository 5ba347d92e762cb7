/** Runs a limited number of tasks at once for each key. The others wait in the order of their arrival. */
export class FewAtATime {
  readonly #lines = new Map<string, { running: number; waiting: Set<() => void> }>();

  constructor(private readonly max: number) {}

  async run<T>(task: () => Promise<T>, key = ""): Promise<T> {
    const line = this.#lines.get(key) ?? { running: 0, waiting: new Set() };
    this.#lines.set(key, line);
    if (line.running < this.max) line.running++;
    else await new Promise<void>((resolve) => line.waiting.add(resolve));
    try {
      return await task();
    } finally {
      const [next] = line.waiting;
      if (line.waiting.delete(next)) next();
      else if (--line.running === 0) this.#lines.delete(key);
    }
  }
}
