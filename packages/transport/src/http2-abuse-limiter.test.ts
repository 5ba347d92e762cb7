import { EventEmitter } from "node:events";
import type { ServerHttp2Session } from "node:http2";
import { expect, test } from "vitest";
import { Budget } from "./core/budget.js";
import type { SocketGuard } from "./core/connection-guard.js";
import { Http2AbuseLimiter } from "./http2-abuse-limiter.js";
import { transportLimits } from "./limits.js";

test.each([
  [false, 1],
  [true, 0],
])(
  "a connection that becomes quiet gets a PING, unless its session is destroyed and only its end is still to come (%s)",
  (destroyed, expected) => {
    let pings = 0;
    const session = Object.assign(new EventEmitter(), { destroyed: false, ping: () => ++pings > 0 });
    const guard = new Http2AbuseLimiter(transportLimits, {}, new Budget(1));
    guard.add(
      session as unknown as ServerHttp2Session,
      {
        emitter: () => {},
        whenKnown: () => {},
        socket: Object.assign(new EventEmitter(), { bytesRead: 1 }),
      } as unknown as SocketGuard,
    );
    guard.check(performance.now()); // bytes arrived
    session.destroyed = destroyed;
    guard.check(performance.now());
    expect(pings).toBe(expected);
  },
);
