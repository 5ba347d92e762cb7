// Implements `LiveService`, which gives the dashboard the current state, either as a stream of changes or by polling.

import { create } from "@bufbuild/protobuf";
import type { ServiceImpl } from "@connectrpc/connect";
import { LiveService, PollResponseSchema, type WatchRequest, WatchRequestSchema } from "@corvo/gen/corvo/v1/live_pb.js";
import { FieldLimits, refusalOf } from "@corvo/protocol";
import { type Route, rejected, type ServerStreamHandler } from "@corvo/transport";
import { applied, setLogIndex } from "../../rpc/index-waits.js";
import { callOf } from "../../util/call-context.js";
import { decode, encodedField, toRpcError } from "../../util/messages.js";
import type { LiveDeps } from "./deps.js";
import { LiveHub } from "./live-hub.js";

const fieldLimits = new FieldLimits();
/** The maximum length of each list in the event filter. `ListEvents` has the same limit. */
const eventFilterMax = 100;
/**
 * The maximum size of a `Watch` request, in bytes. The request stays in memory while the stream is open, so the limit
 * is just large enough for the watched IDs and a filter.
 */
const requestBytesMax = 64 * 1024;

/** Returns the handlers of `Watch` and `Poll`. Both use the same `LiveHub`, so they share its cached rows. */
export function liveService(deps: LiveDeps): { watch: Route; poll: Pick<ServiceImpl<typeof LiveService>, "poll"> } {
  const hub = new LiveHub(deps);
  return {
    watch: { method: LiveService.method.watch, handler: watchHandler(deps, hub), hot: false },
    poll: {
      async poll({ watch }, context) {
        const request = watch ?? decode(WatchRequestSchema, new Uint8Array(0));
        checkEventFilter(request);
        const call = callOf(context);
        await applied(deps, call, Number(request.afterIndex));
        const state = encodedField(PollResponseSchema.field.state, await hub.read(call, request));
        return Object.assign(create(PollResponseSchema), { $unknown: [state] });
      },
    },
  };
}

function watchHandler(deps: LiveDeps, hub: LiveHub): ServerStreamHandler {
  return {
    kind: "server_stream",
    async handle(call, bytes, out) {
      if (bytes.length > requestBytesMax)
        throw rejected(
          "TOO_LARGE",
          `The request is larger than the limit of ${requestBytesMax} bytes. Watch fewer items at a time.`,
        );
      const request = decode(WatchRequestSchema, bytes);
      // The interceptor that checks the limits of fields does not see this stream's request.
      const violation = fieldLimits.fault(WatchRequestSchema, request);
      if (violation !== undefined) throw toRpcError(refusalOf(violation));
      checkEventFilter(request);
      const leave = deps.open.eventStreams.enter(call);
      try {
        await applied(deps, call, Number(request.afterIndex));
        setLogIndex(call, deps.replica.engine.appliedIndex);
        await new Promise<void>((resolve, reject) => {
          const stop = hub.watch(call, request, {
            send: (response) => out.send(response),
            end(error) {
              stop();
              reject(error);
            },
          });
          call.onAbort(() => {
            stop();
            resolve();
          });
        });
      } finally {
        leave();
      }
    },
  };
}

/**
 * Rejects an event filter whose lists are too long. The limit on request size applies only to `Watch`, so without this
 * check, processing the lists of a large `Poll` request could block the event loop.
 */
function checkEventFilter({ events }: WatchRequest): void {
  const atMost = (field: string, list: readonly unknown[] = [], max: number): void => {
    if (list.length > max) throw rejected("TOO_LARGE", `${field} exceeds maximum of ${max} items`, { field });
  };
  atMost("events.queues", events?.queues, eventFilterMax);
  atMost("events.job_ids", events?.jobIds, eventFilterMax);
  atMost("events.types", events?.types, eventFilterMax);
}
