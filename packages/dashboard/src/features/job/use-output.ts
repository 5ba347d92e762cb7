// Follows a job's output. A browser allows only six HTTP/1.1 connections to a server, so a hidden tab closes its stream,
// and resumes after the last entry when it becomes visible again.
import { createClient } from "@connectrpc/connect";
import type { Job } from "@corvo/gen/corvo/v1/job_pb.js";
import { type OutputEntry, OutputService } from "@corvo/gen/corvo/v1/output_pb.js";
import { focusManager } from "@tanstack/react-query";
import { useEffect, useRef, useState, useSyncExternalStore } from "react";
import { isForbidden } from "../../api/errors.js";
import { transport } from "../../api/transport.js";
import { isFinished } from "../../words/states.js";
import { msOf } from "../../words/time.js";

const service = createClient(OutputService, transport);
const reconnectMs = 2000;
/** This is twice what the server keeps, so a tab that stays open never shows less than a new tab. */
const charactersMax = 2 << 20;

export function useOutput({ id: jobId, state, startedAt }: Job) {
  const [entries, setEntries] = useState<readonly OutputEntry[]>([]);
  const [error, setError] = useState<unknown>();
  const after = useRef(0n);
  const isVisible = useSyncExternalStore(focusManager.subscribe, () => focusManager.isFocused());
  const follow = !isFinished(state);
  // biome-ignore lint/correctness/useExhaustiveDependencies: a retried job can finish again before the page sees it run
  useEffect(() => {
    if (!isVisible) return;
    const stop = new AbortController();
    const read = async (): Promise<void> => {
      if (stop.signal.aborted) return;
      try {
        const options = { signal: stop.signal, onHeader: () => setError(undefined) };
        for await (const { entries: added } of service.readOutput({ jobId, after: after.current, follow }, options)) {
          if (stop.signal.aborted || added.length === 0) continue;
          after.current = added.at(-1)!.seq;
          setEntries((known) => newest(known.concat(added)));
        }
        if (!follow) return;
      } catch (cause) {
        if (!stop.signal.aborted) setError(cause);
        if (isForbidden(cause)) return;
      }
      setTimeout(read, reconnectMs);
    };
    void read();
    return () => stop.abort();
  }, [jobId, isVisible, follow, follow || msOf(startedAt)]);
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
