// Keeps Node's own timers, so that the SDK works while a test's fake timers stand still. Jest and Sinon replace them in
// Node's modules too, and not only among the globals.
import process from "node:process";
import * as timers from "node:timers";

export const { nextTick } = process;
export const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = timers;
