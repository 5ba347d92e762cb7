// Loads error groups. A list has only some of them, so a page asks for a particular group by its ID.
import { skipToken } from "@connectrpc/connect-query";
import { type ErrorGroup, StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { useSession } from "../../api/session.js";
import { useLive } from "../../live/use-live.js";
import { usePolled } from "../../live/use-polled.js";

const { listErrorGroups } = StatsService.method;
export const groupsPerPage = 500;

/** Returns a page of the groups, most recent first. `total` is known only if there is more than one page. */
export function useGroups(offset: number): { groups?: readonly ErrorGroup[]; total?: number } {
  const recent = usePolled("errors");
  const isPaged = usePolled("totals")?.hasOlderErrors || offset > 0;
  const { data } = useLive(listErrorGroups, isPaged ? { offset, limit: groupsPerPage } : skipToken, {
    everyMs: 10_000,
  });
  return isPaged && (data || offset > 0)
    ? { groups: data?.groups, total: Number(data?.total ?? 0) }
    : { groups: recent };
}

/** Returns a group, null if it does not exist, and undefined while it loads or if `id` is empty. */
export function useGroup(id: string): ErrorGroup | null | undefined {
  const request = useSession().may(listErrorGroups) && id !== "" ? { ids: [id] } : skipToken;
  const { data, isPlaceholderData } = useLive(listErrorGroups, request);
  return data === undefined || isPlaceholderData ? undefined : (data.groups[0] ?? null);
}
