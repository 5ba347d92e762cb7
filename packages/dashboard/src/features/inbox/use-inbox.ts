// The state of the inbox: a page of the held jobs, and the one that is open.
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { useRef, useState } from "react";
import { usePolledInbox, usePolledJobs } from "../../live/use-polled.js";
import { useQueryParameter } from "../../router/location.js";

/**
 * Neither the open job nor its hold changes by itself, so Approve always applies to what the user has read. The list may
 * lack the open job for many reasons, so only the job itself tells whether it is still held.
 */
export function useInbox(queue: string, offset: number) {
  const polled = usePolledInbox({ heldQueue: queue, heldOffset: offset });
  // A decided hold stays in the responses until the next poll has arrived.
  const [decided, setDecided] = useState<readonly string[]>([]);
  const isDecided = (job: JobSummary): boolean => decided.includes(job.holds[0]?.id);
  const held = polled?.heldJobs.filter((job) => !isDecided(job));
  const queues = polled?.heldQueues ?? [];
  const stored = queues.reduce((sum, one) => (queue === "" || one.queue === queue ? sum + Number(one.jobs) : sum), 0);
  const total = stored - ((polled?.heldJobs.length ?? 0) - (held?.length ?? 0));

  const [chosen, choose] = useQueryParameter("job");
  const automatic = useRef<string>(undefined);
  automatic.current = chosen === "" ? (automatic.current ?? held?.[0]?.id) : undefined;
  const openId = chosen || automatic.current;
  const listed = held?.find(({ id }) => id === openId);
  const unlistedIds = openId !== undefined && held !== undefined && listed === undefined ? [openId] : [];
  const unlisted = usePolledJobs(unlistedIds).get(openId ?? "");

  const [seen, setSeen] = useState<JobSummary>();
  // While the job is being read, the screen stays as it is.
  const kept = seen?.id === openId ? seen : undefined;
  const job = listed ?? (unlisted === undefined ? kept : unlisted);
  const current = job && job.holds.length > 0 && !isDecided(job) ? job : undefined;
  if (current && current.id !== seen?.id) setSeen(current);
  const hasChanged = current !== undefined && current.holds[0].id !== seen?.holds[0].id;

  /** Opens the job below the open one, so that two reviewers can each work through their own part of the list. */
  const next = (): void => {
    automatic.current = listed && held?.[held.indexOf(listed) + 1]?.id;
    setDecided((before) => before.concat(current?.holds[0].id ?? []));
    setSeen(undefined);
    choose("");
  };
  return {
    held,
    queues,
    total,
    openId,
    /** The open job while it is held. */
    current,
    /** The open job once it is no longer held, or null if it does not exist. */
    gone: job === null || job?.holds.length === 0 ? job : undefined,
    hasChanged,
    review: () => setSeen(current),
    next,
  };
}
