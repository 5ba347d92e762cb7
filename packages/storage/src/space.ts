/**
 * State of the disk space of a store. `none`: its reserve is complete. `reserve`: there is no space for a new reserve
 * file, so the store uses its reserve; the node must reject new jobs and accept acks, deletes and cancels. `exhausted`:
 * the reserve is used up. The archive then keeps new records in memory. The log has only its open segment left, and an append
 * that does not fit fails permanently with `DiskFull`.
 */
export type DiskPressure = "none" | "reserve" | "exhausted";

/** Reserved disk space of a store. It lets workers finish jobs while the disk is full. */
export interface SpaceReserve {
  readonly pressure: DiskPressure;
  /**
   * Tries to complete the reserve. Under pressure, call it about once per second. It costs nothing if the reserve is
   * complete.
   */
  refill(): Promise<void>;
}

export function worsePressure(a: DiskPressure, b: DiskPressure): DiskPressure {
  const order: readonly DiskPressure[] = ["none", "reserve", "exhausted"];
  return order[Math.max(order.indexOf(a), order.indexOf(b))];
}
