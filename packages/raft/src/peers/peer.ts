import type { PeerGoodbye } from "@corvo/gen/corvo/internal/v1/peer_pb.js";
import type { Dialer } from "./dialer.js";
import type { OpenLane } from "./frame.js";
import type { Lane } from "./lane.js";
import type { Route } from "./route.js";

/** A process counts as running when one of its open connections was heard within one and a half intervals of reports. */
const runningMs = 1500;

/** The connections with one member. Both sides dial: requests use this side's connections, answers those of the other side. */
export class Peer {
  #dialers: readonly Dialer[] = [];
  #address: string | undefined;
  readonly #accepted = new Map<OpenLane, Lane>();
  #heardMs = 0;
  /** The member's port refused the last connection, or the member said that it stops. */
  isRefusing = false;

  constructor(readonly id: number) {}

  /** Those that are open. */
  get lanes(): Lane[] {
    return [...this.#dialers.flatMap(({ lane }) => lane ?? []), ...this.#accepted.values()];
  }
  /** The member could connect with this one. */
  get hasCalled(): boolean {
    return this.#accepted.size > 0;
  }
  /** When the member was last heard, in monotonic milliseconds; 0: never. */
  get heardMs(): number {
    return this.lanes.reduce((latest, { heardMs }) => Math.max(latest, heardMs), this.#heardMs);
  }
  /** Nothing is lost when this object is dropped. */
  get isIdle(): boolean {
    return this.#address === undefined && this.#accepted.size === 0;
  }

  /** Dials the member at `address`, and no longer where it was before. */
  moveTo(address: string | undefined, dial: (address: string) => readonly Dialer[]): void {
    if (address === this.#address) return;
    for (const dialer of this.#dialers) dialer.stop();
    this.#address = address;
    this.#dialers = address === undefined ? [] : dial(address);
  }

  laneFor({ lane, isAnswer }: Route): Lane | undefined {
    if (isAnswer) return this.#accepted.get(lane);
    return this.#dialers.find(({ target }) => target.lane === lane)?.lane;
  }

  /** Another process than that of `bootId` runs under this member's ID. */
  hasOtherProcess(bootId: Uint8Array, nowMs: number): boolean {
    return this.#lanesOfOthers(bootId).some(({ heardMs }) => nowMs - heardMs < runningMs);
  }

  opened(lane: Lane, { lane: name, bootId }: { lane: OpenLane; bootId: Uint8Array }): void {
    this.isRefusing = false;
    const outdated = this.#lanesOfOthers(bootId);
    if (lane.target === undefined) {
      const before = this.#accepted.get(name);
      if (before !== undefined) outdated.push(before);
      this.#accepted.set(name, lane);
      for (const dialer of this.#dialers) dialer.hurry();
    }
    for (const other of outdated) other.end({ kind: "closed" });
  }

  ended(lane: Lane): void {
    this.#heardMs = Math.max(this.#heardMs, lane.hello === undefined ? 0 : lane.heardMs);
    for (const [name, accepted] of this.#accepted) if (accepted === lane) this.#accepted.delete(name);
  }

  /** Closes everything and dials no more. */
  stop(goodbye: PeerGoodbye): void {
    for (const dialer of this.#dialers) dialer.stop(goodbye);
    this.#dialers = [];
    this.#address = undefined;
    for (const lane of [...this.#accepted.values()]) lane.end({ kind: "closed", goodbye });
  }

  #lanesOfOthers(bootId: Uint8Array): Lane[] {
    return this.lanes.filter(({ hello }) => hello !== undefined && !isEqual(hello.bootId, bootId));
  }
}

const isEqual = (a: Uint8Array, b: Uint8Array): boolean => a.every((byte, at) => byte === b[at]);
