import { useQueryClient } from "@tanstack/react-query";
import { Button } from "../components/button.js";
import { Icon } from "../components/icon.js";
import { serverNow, staleAfterMs, useNow, usePulse } from "../live/pulse.js";
import { age } from "../words/numbers.js";
import { clock } from "../words/time.js";

function useSilence(): number | undefined {
  useNow(); // every second
  const { answeredMs, silent } = usePulse();
  const sinceMs = performance.now() - answeredMs;
  return silent || (sinceMs > staleAfterMs && !document.hidden) ? sinceMs : undefined;
}

/** Says whether the numbers are new. */
export function LiveBadge() {
  const silence = useSilence();
  if (silence === undefined) return <span className="live">Live</span>;
  return <span className="live stale">{age(silence)} old</span>;
}

/** Above the page while the server does not answer. The last numbers stay. */
export function SilenceBanner() {
  const silence = useSilence();
  const queries = useQueryClient();
  if (silence === undefined || silence < 2000) return null;
  return (
    <div className="banner s-held" role="alert">
      <Icon name="offline" />
      <span>
        <b>Not connected for {age(silence)}.</b> Numbers are from {clock(serverNow() - silence, serverNow())}.
      </span>
      <Button onClick={() => void queries.refetchQueries({ type: "active" })}>Try now</Button>
    </div>
  );
}
