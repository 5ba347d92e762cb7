// Implements `LiveService`, which the dashboard polls for the current state.

import { create, type DescMethod, type UnknownField } from "@bufbuild/protobuf";
import { type LiveService, PollResponseSchema } from "@corvo/gen/corvo/v1/live_pb.js";
import { type JobSummary, SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { accessOf, type Call, rejected, restExtensions } from "@corvo/transport";
import { denied } from "../../auth/permissions.js";
import { principalOf, withFrozenAccess } from "../../auth/principal.js";
import { findJob } from "../../rpc/find-job.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { timestamp } from "../../util/messages.js";
import { serverVersion } from "../../util/version.js";
import { longRead } from "../interceptors/read-turns.js";
import { jobSummary } from "../services/job.js";
import { AccessCache } from "./cache.js";
import type { LiveDeps } from "./deps.js";
import { spentToday } from "./overview.js";
import { encodeTopic, topics } from "./topics.js";

const topicKeptMs = 1000;
/** Today's cost is kept longer, because a day can have many usage records to add up. */
const costKeptMs = 10_000;

export function liveService(deps: LiveDeps): Handlers<typeof LiveService> {
  const caches = new Map(
    Object.values(topics).map((topic) => [topic, new AccessCache<UnknownField[]>(deps.clock, topicKeptMs)]),
  );
  const costs = new AccessCache<number>(deps.clock, costKeptMs);
  return {
    poll(request, context) {
      const { topics: wanted, jobIds, allowCached } = request;
      // A namespace runs one long read at a time, so polls that arrive together read a topic only once.
      return longRead(deps, callOf(context), async (read) => {
        // The caller's access may change during the read, and must not differ from that of the cache's other users.
        const call = withFrozenAccess(callOf(context));
        const spentUsd = () => costs.get(call, allowCached, () => spentToday(deps, call));
        const parts: UnknownField[][] = [];
        for (const topic of new Set(wanted.flatMap((number) => topics[number] ?? []))) {
          requireAccess(call, topic.method, "topics");
          const readTopic = () => encodeTopic(topic, { deps, call, read, request, spentUsd });
          parts.push(await caches.get(topic)!.get(call, allowCached, readTopic, topic.variant?.(request)));
        }
        if (jobIds.length > 0) requireAccess(call, SearchService.method.searchJobs, "job_ids");
        const jobs: JobSummary[] = [];
        for (const id of new Set(jobIds)) {
          const record = await findJob(deps, call, id);
          if (record?.id === id) jobs.push(jobSummary(record, deps.replica.engine.level));
          await read.end();
        }
        const state = { now: timestamp(deps.clock.nowMs()), serverVersion, leaderId: leaderOf(deps), jobs };
        return Object.assign(create(PollResponseSchema, state), { $unknown: parts.flat() });
      });
    },
  };
}

/** Throws unless the caller may call `method`. `field` is the part of the request that asks for the method's data. */
function requireAccess(call: Call, method: DescMethod, field: string): void {
  const who = principalOf(call);
  const refusal = who && denied(who, accessOf(method, restExtensions));
  if (refusal !== undefined) throw rejected("FORBIDDEN", refusal.message, { field });
}

/** Returns the leader's name, or an empty string if no leader is known. */
function leaderOf({ membership, replica, options }: LiveDeps): string {
  if (membership !== undefined) return membership.leader?.name ?? "";
  return replica.serving || replica.frozen ? options.nodeId : "";
}
