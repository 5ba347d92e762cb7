// The badge that shows whether the dashboard is connected to the server.
import { useNow, useServerStatus } from "../api/server-status.js";
import { useSession } from "../api/session.js";
import { age } from "../words/numbers.js";

/** Returns the milliseconds since the server stopped responding, or undefined while it responds. */
export function useDisconnectedMs(): number | undefined {
  useNow(); // every second
  const { respondedMs, silent } = useServerStatus();
  return silent ? performance.now() - respondedMs : undefined;
}

/** Says whether the numbers are new. */
export function LiveBadge() {
  const silence = useDisconnectedMs();
  if (!useSession().mayPoll) return <span className="live stale">No live updates</span>;
  if (silence === undefined) return <span className="live">Live</span>;
  return <span className="live stale">Updated {age(Math.max(1000, silence))} ago</span>;
}
