/**
 * Measures how often something happens, over about the last minute or another span: older events count less and less.
 * Each node measures for itself.
 */
export class RateMeter {
  private value = 0;
  private atMs = 0;
  private sinceMs = 0;

  constructor(private readonly spanMs = 60_000) {}

  add(nowMs: number): void {
    if (nowMs > this.atMs) this.fade(nowMs);
    this.value++;
  }

  /** Events per second. 0: none, or measured for less than a second. */
  perSecond(nowMs: number): number {
    if (this.value > 0 && nowMs > this.atMs) this.fade(nowMs);
    if (this.value === 0 || nowMs - this.sinceMs < 1000) return 0;
    return (this.value / (this.spanMs * (1 - Math.exp((this.sinceMs - nowMs) / this.spanMs)))) * 1000;
  }

  /** Moves the measured times by this much. */
  move(ms: number): void {
    if (this.sinceMs === 0) return;
    this.sinceMs += ms;
    this.atMs += ms;
  }

  private fade(nowMs: number): void {
    if (this.sinceMs === 0 || nowMs - this.atMs > this.spanMs * 20) {
      this.sinceMs = nowMs;
      this.value = 0;
    } else this.value *= Math.exp((this.atMs - nowMs) / this.spanMs);
    this.atMs = nowMs;
  }
}
