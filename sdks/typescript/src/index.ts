// The entry point of the package for Node.

// With this import, the compiler can name an administrative type in the declarations that it writes for an application.
import "./admin.js";

export * from "./client/common-exports.js";
export { type ConnectOptions, connect } from "./client/node.js";
export type { Codec, CodecContext, Encoded } from "./core/codec.js";
export { type EncryptionOptions, encryption, type OffloadOptions, offload } from "./core/codecs.js";
export {
  type AgentOutcomes,
  agent,
  type CompleteOptions,
  type Ending,
  Outcome,
  type Outcomes,
  outcome,
} from "./jobs/outcome.js";
export type { OutputCalls } from "./jobs/output-calls.js";
export type * from "./steps/step-api.js";
export { Interrupted, StepFailed } from "./steps/step-errors.js";
export type { TlsOptions } from "./transport/sockets.js";
export type { QueuePattern } from "./worker/handlers.js";
export type { Handler, JobContext, OnError } from "./worker/job-context.js";
export { captureConsole, captureWinston, jobLogStream, type WinstonLogger } from "./worker/loggers.js";
export type { Middleware } from "./worker/middleware.js";
export * from "./worker/worker.js";
export type { WorkerEvent, WorkerOptions } from "./worker/worker-options.js";
