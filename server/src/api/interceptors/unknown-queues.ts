// The interceptor that warns when a request names a queue that does not exist. Such a request succeeds, because you can
// configure a queue before its first job, so a typing error would otherwise go unnoticed.
import { type DescMethod, getOption } from "@bufbuild/protobuf";
import type { Interceptor } from "@connectrpc/connect";
import { field as fieldRules, Names } from "@corvo/gen/corvo/options/v1/options_pb.js";
import { ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { quoted } from "@corvo/protocol";
import { readsOf } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { callIn } from "../../util/call-context.js";

/** Proxies limit the size of headers. */
const namesMax = 10;

export const unknownQueues =
  (deps: RpcDeps): Interceptor =>
  (next) =>
  async (request) => {
    const call = callIn(request.contextValues);
    const names = request.stream ? [] : queuesNamed(request.method, request.message as QueueFields);
    const unknown = names.filter((name) => !readsOf(deps, call).hasQueue(name));
    const response = await next(request);
    if (unknown.length > 0) {
      const listed = [...new Set(unknown)].slice(0, namesMax).map((name) => quoted(name));
      const shown = listed.join(" or ").replace(/[^ -~]/g, "?"); // A header can contain only ASCII.
      call.addHeader("corvo-warning", `No queue ${shown} existed in this namespace. Unless it is new, check the name.`);
    }
    return response;
  };

/** Reports whether the requests of a method have any of the `QueueFields`. */
export const mayNameQueues = ({ input }: DescMethod): boolean =>
  ["name", "queue", "queues", "moveToQueue", "filter", "target"].some((name) => name in input.field);

interface QueueFields {
  name?: string;
  queue?: string;
  queues?: string[];
  moveToQueue?: string;
  filter?: { queue?: string };
  /** A budget's `target` is a queue if this is `queue`. */
  scope?: string;
  target?: string;
}

/** Leaves out names with `*` or a comma, which can be patterns or lists. */
function queuesNamed({ parent, input: { field } }: DescMethod, request: QueueFields): string[] {
  const { name, queue, queues = [], moveToQueue, filter, scope, target } = request;
  // A schedule's name has the same option, because it gets its namespace as a queue's name does.
  const isOfQueue =
    parent !== ScheduleService && "name" in field && getOption(field.name, fieldRules).names === Names.QUEUE;
  return [isOfQueue && name, queue, ...queues, moveToQueue, filter?.queue, scope === "queue" && target].filter(
    (one): one is string => typeof one === "string" && one !== "" && !/[*,]/.test(one),
  );
}
