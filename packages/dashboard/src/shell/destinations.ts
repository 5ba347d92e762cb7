// Selects the navigation entries to show, with their counts.
import { useSession } from "../api/session.js";
import { usePolled } from "../live/use-polled.js";
import { usePath } from "../router/location.js";
import { type Destination, navigation } from "./navigation.js";

export interface Shown extends Destination {
  current?: "page";
  /** The number of items that need an operator's attention. */
  count?: number;
  /** The number is bad news. */
  hot?: boolean;
}

/** The pages that the user may read, with what waits on them. */
export function useDestinations(): { title: string; pages: Shown[] }[] {
  const session = useSession();
  const first = usePath().split("/")[0];
  const totals = usePolled("totals");
  const counts: Readonly<Record<string, Partial<Shown>>> = {
    failures: { count: Number(totals?.openErrorGroups ?? 0), hot: true },
    inbox: { count: Number(totals?.held ?? 0) },
  };
  return navigation.map(({ title, pages }) => ({
    title,
    pages: pages
      .filter(({ method }) => method === undefined || session.mayCall(`/corvo.v1.${method}`))
      .map((page) => ({
        ...page,
        ...counts[page.to],
        current: page.to === first || page.also?.includes(first) ? "page" : undefined,
      })),
  }));
}
