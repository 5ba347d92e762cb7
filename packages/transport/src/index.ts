export type { Authenticate, OnError } from "./calls/handler.js";
export * from "./calls/handler.js";
export type { NodeHandler, NodeRequest, NodeResponse } from "./calls/http.js";
export type { FinishedRequest, Observer } from "./calls/observer.js";
export * from "./descriptors/access.js";
export { extensions as restExtensions } from "./descriptors/extensions.js";
export { restBindings, restField } from "./descriptors/rest-rules.js";
export { respondWithError } from "./error-response.js";
export type { BrowserTokens } from "./http/cors.js";
export type { PlacedRequest, Placement } from "./http/incoming-request.js";
export { type IncomingRequest, misdirected } from "./http/incoming-request.js";
export type { BufferedRequest, BufferedResponse } from "./http1/buffered-messages.js";
export type { BufferedHandler } from "./http1/buffered-server.js";
export { checkRequestTask } from "./json/check-request.js";
export { checkRoomForResponse, hasRoomForResponse } from "./json/conversion-queue.js";
export { invalidJson, JsonCursor, openBrace, openBracket } from "./json/cursor.js";
export { jsonExcess } from "./json/size-limits.js";
export { inThread } from "./json/thread.js";
export { BodyBuffer } from "./limits/body-buffer.js";
export { noteCaller, peerOf } from "./limits/connection-guard.js";
export { Budget, type BudgetPart, type ClientNames, countedBytes, outOfBudget } from "./limits/memory-budget.js";
export { OpenLimit } from "./limits/open-limit.js";
export * from "./limits/settings.js";
export { SharedLimit } from "./limits/shared-limit.js";
export { SharedTurns } from "./limits/shared-turns.js";
export { inTurns, Turn } from "./limits/turn.js";
export { setBodySource } from "./limits/unread-responses.js";
export * from "./listener.js";
export {
  assertNodeInternals,
  collectBuffersEarly,
  detachChunks,
  endOnlyWhenComplete,
  isCutOff,
  keepSession,
  resetStream,
} from "./node-patches/index.js";
export { Port, type PortTls } from "./port.js";
export { socketsPerConnection } from "./port-sockets.js";
export { docsPage } from "./rest/docs.js";
export { errorText, restError } from "./rest/errors.js";
export type { RestHandler } from "./rest/handler.js";
export { createRestHandler } from "./rest/handler.js";
export { logIndexHeader, serverTiming } from "./rest/headers.js";
export { quotedAscii } from "./rest/ignored-input.js";
export { restJson } from "./rest/message-json.js";
export type { RestTable } from "./rest/routes.js";
export { codeName } from "./rpc/errors.js";
export { streamCallsHandler } from "./rpc/frames/stream-calls.js";
export { isSingleExchange, timeoutMs } from "./rpc/headers.js";
export { createHealth } from "./rpc/health.js";
export { reflectionRoutes } from "./rpc/reflection.js";
export { SqsError, type SqsErrorType, toSqsError } from "./sqs/errors.js";
export { SqsExchange } from "./sqs/exchange.js";
export { sqsActionOf } from "./sqs/wire.js";
