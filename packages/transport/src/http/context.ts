// The state that one listener shares with all its connections and calls.

import type { Authenticate, OnError, Route } from "../calls/handler.js";
import type { Observer } from "../calls/observer.js";
import type { OpenCalls } from "../calls/open-calls.js";
import type { Codecs } from "../json/codec.js";
import type { Budget } from "../limits/memory-budget.js";
import type { TimedLimits } from "../limits/settings.js";
import type { SharedTurns } from "../limits/shared-turns.js";
import type { Placement } from "./incoming-request.js";

/** The settings and shared state of a listener, which all protocols use. */
export interface ServerContext extends TimedLimits {
  readonly routes: ReadonlyMap<string, Route>;
  readonly authenticate: Authenticate | undefined;
  readonly onError: OnError;
  readonly observe: Observer;
  readonly placement: Placement | undefined;
  readonly codecs: Codecs;
  /** Whether gzip is supported for requests and responses. */
  readonly compression: boolean;
  readonly budget: Budget;
  readonly turns: SharedTurns;
  /** Calls in progress. */
  readonly open: OpenCalls;
  /** This becomes true when the listener starts to close. Each response then closes its connection. */
  closing: boolean;
}
