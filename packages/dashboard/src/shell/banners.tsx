// The banners above the page that warn about problems such as a lost connection.
import { useQueryClient } from "@tanstack/react-query";
import { type ReactNode, useMemo } from "react";
import { serverNow } from "../api/server-status.js";
import { useSession } from "../api/session.js";
import { Button } from "../components/button.js";
import { Icon, type IconName } from "../components/icon.js";
import { useServerFact } from "../live/use-polled.js";
import { Link } from "../router/link.js";
import { age } from "../words/numbers.js";
import type { StateName } from "../words/states.js";
import { clock } from "../words/time.js";
import { useDisconnectedMs } from "./live-badge.js";

/** Shorter interruptions show no banner, because it would shift the page. */
const briefMs = 2000;

/** Shows the most serious server-wide problem above the page. */
export function Banners() {
  const silence = useDisconnectedMs();
  const { who } = useSession();
  const queries = useQueryClient();
  const version = useServerFact("serverVersion");
  const leaderless = useLeaderlessMs();
  if (silence !== undefined && silence >= briefMs) {
    const again = <Button onClick={() => void queries.refetchQueries({ type: "active" })}>Reconnect now</Button>;
    return (
      <Banner key="silence" tone="held" icon="offline" action={again}>
        <b>Disconnected for {age(silence)}.</b> Showing data from {clock(serverNow() - silence, serverNow())}.
      </Banner>
    );
  }
  if (leaderless >= briefMs)
    return (
      <Banner key="leader" tone="dead" icon="cluster">
        <b>No leader for {age(leaderless)}.</b> You can view data, but changes are rejected until a leader is elected.
      </Banner>
    );
  // The banner of an open server stays, so it comes last: it would hide the others for ever.
  if (!version || version === pageVersion) return who.open && <OpenServer isProtected={who.protectedMode} />;
  return (
    <Banner key="version" tone="pending" icon="info" action={<Button onClick={() => location.reload()}>Reload</Button>}>
      <b>The server is now running version {version}.</b> This page is from version {pageVersion}.
    </Banner>
  );
}

/** Returns for how long this page has seen the cluster without a leader, or 0 if it has one. */
function useLeaderlessMs(): number {
  const isLeaderless = useServerFact("leaderId") === "";
  const sinceMs = useMemo(() => (isLeaderless ? performance.now() : undefined), [isLeaderless]);
  return sinceMs === undefined ? 0 : performance.now() - sinceMs;
}

function OpenServer({ isProtected }: { isProtected: boolean }) {
  const [first, more] = isProtected
    ? ["Authentication is off.", "Local clients have admin access, and remote clients are blocked."]
    : ["Authentication is off.", "Anyone who can reach this port has admin access."];
  const create = (
    <Link className="btn" to="api-keys?new=key">
      Create an API key
    </Link>
  );
  return (
    <Banner tone="held" icon="access" action={create} stays>
      <b>{first}</b> <span className="desk">{more}</span>
    </Banner>
  );
}

interface BannerProps {
  tone: StateName;
  icon: IconName;
  action?: ReactNode;
  /** It is there from the start, so screen readers do not interrupt for it. */
  stays?: boolean;
  children: ReactNode;
}

function Banner(props: BannerProps) {
  return (
    <div className={`banner s-${props.tone}`} role={props.stays ? "note" : "alert"}>
      <Icon name={props.icon} />
      <span>{props.children}</span>
      {props.action}
    </div>
  );
}
