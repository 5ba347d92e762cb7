// The entry point of the package for Node.
export * from "./client/common-exports.js";
export { type ConnectOptions, connect } from "./client/node.js";
export { agent, type CompleteOptions, type Ending, Outcome, outcome } from "./jobs/outcome.js";
export * from "./steps/step-api.js";
export type { TlsOptions } from "./transport/sockets.js";
export { captureConsole, jobLogStream } from "./worker/loggers.js";
export * from "./worker/worker.js";
