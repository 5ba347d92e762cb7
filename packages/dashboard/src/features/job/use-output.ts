// Follows a job's output.
import { createClient } from "@connectrpc/connect";
import type { Job } from "@corvo/gen/corvo/v1/job_pb.js";
import { type OutputEntry, OutputService } from "@corvo/gen/corvo/v1/output_pb.js";
import { useRef, useState } from "react";
import { transport } from "../../api/transport.js";
import { useStream } from "../../live/use-stream.js";
import { isFinished } from "../../words/states.js";
import { msOf } from "../../words/time.js";

const service = createClient(OutputService, transport);
/** This is twice what the server keeps, so a tab that stays open never shows less than a new tab. */
const charactersMax = 2 << 20;

export function useOutput({ id: jobId, state, startedAt }: Job) {
  const [entries, setEntries] = useState<readonly OutputEntry[]>([]);
  const after = useRef(0n);
  const follow = !isFinished(state);
  // A retried job can finish again before the page sees it run, so the key includes when it started.
  const error = useStream(`${jobId} ${follow || msOf(startedAt)}`, async (options) => {
    for await (const { entries: added } of service.readOutput({ jobId, after: after.current, follow }, options)) {
      if (options.signal.aborted || added.length === 0) continue;
      after.current = added.at(-1)!.seq;
      setEntries((known) => newest(known.concat(added)));
    }
    return follow ? "more" : "done";
  });
  return { entries, error };
}

function newest(entries: readonly OutputEntry[]): OutputEntry[] {
  let size = 0;
  const lastDropped = entries.findLastIndex(({ text, dataJson }) => {
    size += text.length + dataJson.length + 16;
    return size > charactersMax;
  });
  return entries.slice(lastDropped + 1);
}
