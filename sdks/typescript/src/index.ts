// The entry point of the package for Node.
export * from "./common-exports.js";
export { captureConsole, jobLogStream } from "./loggers.js";
export { type ConnectOptions, connect } from "./node.js";
export { agent, type CompleteOptions, type Ending, Outcome, outcome } from "./outcome.js";
export type { TlsOptions } from "./sockets.js";
export * from "./step-api.js";
export * from "./worker.js";
