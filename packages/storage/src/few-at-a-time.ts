/** Runs a limited number of tasks at once. The others wait in the order of their arrival. */
export class FewAtATime {
  #running = 0;
  readonly #waiting = new Set<() => void>();

  constructor(private readonly max: number) {}

  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#running < this.max) this.#running++;
    else await new Promise<void>((resolve) => this.#waiting.add(resolve));
    try {
      return await task();
    } finally {
      const [next] = this.#waiting;
      if (this.#waiting.delete(next)) next();
      else this.#running--;
    }
  }
}
