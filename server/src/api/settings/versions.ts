// The interceptor that gives each setting in the response to a read request its `version`.

import type { DescField, DescMethod, Message } from "@bufbuild/protobuf";
import type { Interceptor } from "@connectrpc/connect";
import { QueueSchema, QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { readsEngine } from "../interceptors/log-index.js";
import { hasVersion, versionOf } from "../services/setting-values.js";

type Versioned = Message & { version: string };

const fieldsByMethod = new Map<DescMethod, DescField[]>();

/** Lists of queues get no versions, because they are long and every open dashboard polls them. */
function versionedFields(method: DescMethod): DescField[] {
  return (readsEngine(method) ? method.output.fields : []).filter(
    ({ message }) =>
      message && hasVersion(message) && (message !== QueueSchema || method === QueueService.method.getQueue),
  );
}

export const settingVersions: Interceptor = (next) => async (request) => {
  const response = await next(request);
  const members = response.message as unknown as Record<string, Versioned | Versioned[] | undefined>;
  for (const { localName } of fieldsByMethod.getOrInsertComputed(request.method, versionedFields))
    for (const setting of [members[localName] ?? []].flat()) setting.version = versionOf(setting);
  return response;
};
