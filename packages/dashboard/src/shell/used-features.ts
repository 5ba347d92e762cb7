// Decides which optional features have their pages in the sidebar. The browser remembers those that it has seen in
// use, so that a page does not come and go with the last running workflow, and is there before the first poll.
import type { OptionalFeature } from "@corvo/gen/corvo/v1/live_pb.js";
import { useEffect } from "react";
import { useSession } from "../api/session.js";
import { usePolled } from "../live/use-polled.js";
import { navigation } from "./navigation.js";

const optional = navigation.flatMap(({ pages }) => pages.flatMap(({ feature }) => feature ?? []));

export function useUsedFeatures(): readonly OptionalFeature[] {
  const session = useSession();
  const unused = usePolled("totals")?.unusedFeatures;
  const { principal, namespace } = session.who;
  // The server tells some users less than others.
  const key = `used-features ${namespace} ${principal}`;
  const seen = localStorage.getItem(key)?.split(",") ?? [];
  const used = optional.filter((feature) => seen.includes(String(feature)) || unused?.includes(feature) === false);
  const text = used.join();
  useEffect(() => localStorage.setItem(key, text), [key, text]);
  const canAsk = session.mayPoll && session.mayCall("/corvo.v1.StatsService/GetStats");
  return canAsk ? used : optional;
}
