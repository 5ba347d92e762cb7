// The jobs of cleared and destroyed queues. Clearing only unlinks a list, which makes its jobs invisible. Each later log
// entry frees some of the rows, so clearing a million jobs takes no longer than clearing one.

import type { JobTable } from "./job-table.js";
import { priorities, type Queue, type Queues } from "./queues.js";

export class Garbage {
  /** The first row of each unlinked list. The lists before index `at` have been freed. */
  lists: number[] = [];
  private at = 0;
  /** How many lists have ever been unlinked. `swept` is how many of them have been freed. */
  unhooked = 0;
  swept = 0;
  /** The number of rows that still have to be freed. */
  rows = 0;
  /** Destroyed queues, oldest first. A queue's number can be reused once `swept` reaches its `after`. */
  dying: { queue: Queue; after: number }[] = [];

  get isEmpty(): boolean {
    return this.unhooked === this.swept && this.dying.length === 0;
  }
  /** Unlinks a whole list from its queue. The caller must have called `touchQueue`. */
  unhook(queue: Queue, list: number): void {
    const head = queue.head[list];
    if (head === -1) return;
    this.lists.push(head);
    this.unhooked++;
    this.rows += queue.count[list];
    queue.head[list] = -1;
    queue.tail[list] = -1;
    queue.count[list] = 0;
    if (list >= priorities) return;
    queue.order(list).reset();
    queue.resumed?.reset(list);
  }

  /**
   * Frees up to `max` rows, and recycles the numbers of destroyed queues that have no rows left. `free` returns how many
   * further rows its work is worth.
   */
  sweep(jobs: JobTable, queues: Queues, max: number, free: (row: number) => number): void {
    for (let left = max; left > 0 && this.at < this.lists.length; left--) {
      const row = this.lists[this.at];
      this.lists[this.at] = jobs.next(row);
      jobs.keep(row);
      left -= free(row);
      this.rows--;
      if (this.lists[this.at] !== -1) continue;
      this.at++;
      this.swept++;
      if (this.at < 1024) continue;
      this.lists = this.lists.slice(this.at);
      this.at = 0;
    }
    if (this.at === this.lists.length) {
      this.lists = [];
      this.at = 0;
    }
    while (this.dying.length > 0 && this.dying[0].after <= this.swept) queues.recycle(this.dying.shift()!.queue);
  }

  /** Returns the first row of each list that has not been freed yet. */
  waiting(): number[] {
    return this.lists.slice(this.at);
  }
}
