// Follows the server's events for the live tail.
import { createClient } from "@connectrpc/connect";
import { EventService } from "@corvo/gen/corvo/v1/event_pb.js";
import { type SubscribeEvent, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { useEffect, useRef, useState } from "react";
import { useSession } from "../../api/session.js";
import { binaryTransport } from "../../api/transport.js";
import { useStream } from "../../live/use-stream.js";

const { listEvents } = createClient(EventService, binaryTransport);
const { subscribe } = createClient(WorkerService, binaryTransport);

/** Older events are dropped from the page. They stay on the server for a while. */
const eventsKept = 5000;
const drawEveryMs = 250;

const nothing = { events: [] as readonly SubscribeEvent[], leftOut: 0 };

/** The latest events, newest first. While paused, new ones wait. */
export function useTail(paused: boolean) {
  const [shown, setShown] = useState(nothing);
  const [waiting, setWaiting] = useState(0);
  const [hasStarted, setHasStarted] = useState(false);
  /** What has not been drawn yet, oldest first. `count` includes the events that were dropped while paused. */
  const arrived = useRef({ events: [] as SubscribeEvent[], count: 0, leftOut: 0 });
  const position = useRef<bigint>(undefined);
  // Without this permission, the page cannot ask for the newest event's number, and never skips ahead.
  const mayList = useSession().may(EventService.method.listEvents);

  const error = useStream("events", async (options) => {
    if (mayList) {
      const { lastSeq } = await listEvents({ limit: 1 }, { signal: options.signal });
      const behind = Number(lastSeq - (position.current ?? lastSeq));
      if (behind > eventsKept) arrived.current.leftOut += behind;
      if (behind > eventsKept || behind <= 0) position.current = lastSeq;
    }
    setHasStarted(true);
    // A busy server has more events than a browser can read. Each stream therefore ends after a while, and the next one
    // skips ahead if the page has fallen behind.
    let left = eventsKept;
    const start = { lastEventId: position.current, fromNow: position.current === undefined };
    for await (const event of subscribe(start, options)) {
      if (options.signal.aborted || left-- === 0) break;
      if (event.type === "") continue; // It only keeps the connection alive.
      if (event.type === "gap") arrived.current.leftOut += Number(event.seq - (position.current ?? event.seq));
      else {
        arrived.current.events.push(event);
        arrived.current.count++;
      }
      position.current = event.seq;
    }
    arrived.current.events = arrived.current.events.slice(-eventsKept);
    return "more";
  });

  useEffect(() => {
    const draw = (): void => {
      const { events, count, leftOut } = arrived.current;
      setWaiting(paused ? count : 0);
      if (paused || count + leftOut === 0) return;
      arrived.current = { events: [], count: 0, leftOut: 0 };
      setShown((old) => ({
        events: [...events.toReversed(), ...old.events].slice(0, eventsKept),
        leftOut: old.leftOut + leftOut,
      }));
    };
    draw();
    const timer = setInterval(draw, drawEveryMs);
    return () => clearInterval(timer);
  }, [paused]);

  const clear = (): void => {
    arrived.current = { events: [], count: 0, leftOut: 0 };
    setShown(nothing);
  };
  return { ...shown, waiting, hasStarted, error, clear };
}
