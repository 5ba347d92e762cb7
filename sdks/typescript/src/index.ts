export * from "./common-exports.js";
export { type ConnectOptions, connect } from "./node.js";
export { agent, type Ending, Outcome, outcome } from "./outcome.js";
export * from "./worker.js";
