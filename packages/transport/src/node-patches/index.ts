// Every use of a private Node API is in this folder, including methods that we replace on Node's objects. The rest of
// the server imports only this file, and `tools/node-patches.test.ts` enforces that.
//
// Each file says which fault of Node it prevents. Add a patch only for a crash, a leak or a large, measured
// cost, and add the properties that it needs to `check.ts`.
// Show the fault in `test/node-faults`, so that `npm run prove` reports when Node has fixed it.

export { collectBuffersEarly } from "./buffer-collection.js";
export { assertNodeInternals } from "./check.js";
export { ExceptionCatcher } from "./exceptions.js";
export {
  discardTrailers,
  isPausedByServer,
  startTimeoutChecks,
  takeParserInput,
} from "./http1-server.js";
export { createRequest, createResponse, rewriteResponseHeaders } from "./http2-compat.js";
export { chunksIn, detachChunks, detached, detachWaiting, interceptChunks } from "./input-chunks.js";
export { feedSession, startNativeReads, stopNativeReads, takeSessionInput } from "./session-input.js";
export { keepSession } from "./session-lifetime.js";
export {
  endOnlyWhenComplete,
  freeWhenAbandoned,
  isCutOff,
  resetStream,
  suppressCloseError,
  wasReset,
} from "./stream-resets.js";
export { UnsentOutput } from "./unsent-output.js";
export { nativeQueueBytes, pipelinedMemory, waitingMemory } from "./write-queues.js";
