import { once } from "node:events";
import { createServer, connect as dial, type Server, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { DataFrames } from "./data-frames.js";

/** What the network does to connections through it. Nothing given: it is well. */
export interface Weather {
  /** Delays every part of both directions. */
  delayMs?: number;
  /** The network is well again after this time. */
  forMs?: number;
  /** Cuts a connection, once, when it has carried this many bytes of answers: in the middle of a frame. */
  cutAnswerAfter?: number;
  /** Like `cutAnswerAfter`, for requests. */
  cutRequestAfter?: number;
  /** The next piece of an answer's body arrives twice, once: on a stream of frames, that is a whole answer. Only over HTTP/2. */
  duplicateAnswer?: boolean;
  /** Answers vanish while the connection stays open: what the caller sent has taken effect. */
  halfOpen?: boolean;
  /** The connections that are open now carry nothing from here on and never close, as after a firewall forgot them. */
  forgetsConnections?: boolean;
  /** Refuses new connections and ends the open ones. */
  down?: boolean;
  /** Bytes of answers a second, as for a reader that is slow. */
  bytesPerSecond?: number;
  /** Connections reach this port instead of the server. */
  divertTo?: number;
}

interface Pair {
  near: Socket;
  far: Socket;
  /** Bytes since the weather was set. */
  up: number;
  down: number;
  /** Undefined: nothing was sent yet. False: it is not HTTP/2. */
  frames?: DataFrames | false;
  isForgotten?: boolean;
}

/** A TCP proxy on this machine that can fail in the ways of a network. */
export class FaultyProxy {
  private weather: Weather = {};
  private clearing: NodeJS.Timeout | undefined;
  private readonly pairs = new Set<Pair>();
  /** Resolves when all delayed bytes for a socket are written. */
  private readonly delayed = new Map<Socket, Promise<void>>();
  /** Connections that were cut, and answers that were swallowed. */
  cuts = 0;
  /** Answers that were duplicated. */
  duplicates = 0;
  /** Bytes that clients have sent. */
  requestBytes = 0;

  private constructor(
    private readonly server: Server,
    private readonly target: () => number,
  ) {
    server.on("connection", (near) => this.join(near));
  }

  static async listen(target: () => number, host = "127.0.0.1", port = 0): Promise<FaultyProxy> {
    const server = createServer();
    const proxy = new FaultyProxy(server, target);
    await once(server.listen(port, host), "listening");
    return proxy;
  }

  get port(): number {
    return (this.server.address() as { port: number }).port;
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  /** `{}`: everything works again; half-open connections end, so that callers notice. */
  set(weather: Weather): void {
    clearTimeout(this.clearing);
    if (weather.forMs !== undefined) this.clearing = setTimeout(() => this.set({}), weather.forMs);
    const wasDeaf = this.weather.halfOpen === true;
    const isRerouted = this.weather.divertTo !== weather.divertTo;
    this.weather = weather;
    for (const pair of [...this.pairs]) {
      pair.up = pair.down = 0;
      if (weather.down || wasDeaf || isRerouted || pair.isForgotten) this.cut(pair);
      pair.isForgotten = weather.forgetsConnections;
    }
  }

  async close(): Promise<void> {
    clearTimeout(this.clearing);
    for (const pair of [...this.pairs]) this.cut(pair);
    await new Promise((resolve) => this.server.close(resolve));
  }

  private join(near: Socket): void {
    if (this.weather.down) return void near.destroy();
    const port = this.weather.divertTo ?? this.target();
    const pair: Pair = { near, far: dial({ port, host: "127.0.0.1" }), up: 0, down: 0 };
    this.pairs.add(pair);
    for (const socket of [near, pair.far]) {
      socket.setNoDelay(true);
      socket.on("error", () => this.cut(pair));
      socket.on("close", () => this.cut(pair));
    }
    near.on("data", (bytes: Buffer) => {
      this.requestBytes += bytes.length;
      pair.frames ??= bytes.toString("latin1", 0, 3) === "PRI" && new DataFrames(() => this.duplicatesNext());
      this.pass(pair, bytes, pair.far, "up");
    });
    pair.far.on("data", (bytes: Buffer) =>
      this.pass(pair, pair.frames ? pair.frames.pass(bytes) : bytes, near, "down"),
    );
  }

  private duplicatesNext(): boolean {
    if (!this.weather.duplicateAnswer) return false;
    this.weather = {};
    this.duplicates++;
    return true;
  }

  private pass(pair: Pair, bytes: Buffer, to: Socket, way: "up" | "down"): void {
    const { delayMs = 0, halfOpen, bytesPerSecond, cutAnswerAfter, cutRequestAfter } = this.weather;
    if (pair.isForgotten || (way === "down" && halfOpen)) return void this.cuts++;
    pair[way] += bytes.length;
    const limit = way === "up" ? cutRequestAfter : cutAnswerAfter;
    if (limit !== undefined && pair[way] > limit) {
      to.write(bytes.subarray(0, Math.max(0, bytes.length - (pair[way] - limit))), () => this.cut(pair));
      this.weather = {};
      return void this.cuts++;
    }
    if (way === "down" && bytesPerSecond !== undefined) {
      pair.far.pause();
      setTimeout(() => pair.far.resume(), (bytes.length / bytesPerSecond) * 1000);
    }
    this.write(to, bytes, delayMs);
  }

  /** Keeps the order of the bytes when the delay changes, as TCP does. */
  private write(to: Socket, bytes: Buffer, delayMs: number): void {
    const before = this.delayed.get(to);
    if (before === undefined && delayMs === 0) return void to.write(bytes);
    const written = Promise.all([before, delay(delayMs)]).then(() => {
      if (to.writable) to.write(bytes);
      if (this.delayed.get(to) === written) this.delayed.delete(to);
    });
    this.delayed.set(to, written);
  }

  private cut(pair: Pair): void {
    if (!this.pairs.delete(pair)) return;
    pair.near.destroy();
    pair.far.destroy();
  }
}
