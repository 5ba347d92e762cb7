// Reports the result of a bulk action, also of one that goes on in the background after its dialog has closed.
import { createQueryOptions, useTransport } from "@connectrpc/connect-query";
import { BulkService, type BulkTask } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { QueryObserver, useQueryClient } from "@tanstack/react-query";
import { isUnreachable } from "../../api/errors.js";
import { useRefresh } from "../../components/act.js";
import { toast } from "../../components/toast.js";
import { pollMs } from "../../live/use-live.js";
import { count, exact } from "../../words/numbers.js";
import { skippedTexts } from "../../words/operations.js";
import { actionWords, type BulkAction } from "./actions.js";

/** Most tasks end within moments, so the first polls follow each other quickly. */
const firstPollMs = 250;

/** Describes a result, like `298 jobs retried, 2 skipped (not found)`. */
export function outcomeText(action: BulkAction, { affected, skipped }: Pick<BulkTask, "affected" | "skipped">): string {
  return [`${count(affected, "job")} ${actionWords[action].done}`, ...skippedTexts(action, skipped)].join(", ");
}

/** Returns a function that waits for a task to end, on whatever page the user is by then, and shows its result. */
export function useFollowTask(): (action: BulkAction, id: string) => void {
  const transport = useTransport();
  const queries = useQueryClient();
  const refresh = useRefresh();
  return (action, id) => {
    const polls = new QueryObserver(queries, {
      ...createQueryOptions(BulkService.method.getBulkTask, { id }, { transport }),
      refetchInterval: ({ state }) => Math.min(firstPollMs * (state.dataUpdateCount + 1), pollMs),
    });
    const link = { to: "operations", text: "View operations" };
    polls.subscribe(({ data, error }) => {
      const task = data?.task;
      if (task?.finishedAt !== undefined) {
        polls.destroy();
        const left = task.total - task.processed;
        const stopped = left > 0n ? `, ${exact(left)} unchanged because the operation was stopped` : "";
        toast({ text: outcomeText(action, task) + stopped, failed: task.affected < task.total, link });
        refresh();
      } else if (error && !isUnreachable(error)) {
        polls.destroy();
        toast({ text: "The result of your bulk action could not be loaded.", failed: true, link });
      }
    });
  };
}
