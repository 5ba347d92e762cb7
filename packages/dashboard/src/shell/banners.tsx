import { useQueryClient } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { useSession } from "../api/session.js";
import { Button } from "../components/button.js";
import type { StateName } from "../components/data.js";
import { Icon, type IconName } from "../components/icon.js";
import { useWatched } from "../live/client.js";
import { serverNow } from "../live/pulse.js";
import { Link } from "../router/link.js";
import { age } from "../words/numbers.js";
import { clock } from "../words/time.js";
import { useSilence } from "./live-badge.js";

/** What ends sooner is not worth moving the page for. */
const briefMs = 2000;

/** Above the page, the most serious of what holds for all pages. The last numbers stay. */
export function Banners() {
  const silence = useSilence();
  const { who } = useSession();
  const queries = useQueryClient();
  const version = useWatched("serverVersion");
  const leaderless = serverNow() - (useWatched("leaderlessSinceMs") ?? Number.POSITIVE_INFINITY);
  if (silence !== undefined && silence >= briefMs) {
    const again = <Button onClick={() => void queries.refetchQueries({ type: "active" })}>Try now</Button>;
    return (
      <Banner key="silence" tone="held" icon="offline" action={again}>
        <b>Not connected for {age(silence)}.</b> Numbers are from {clock(serverNow() - silence, serverNow())}.
      </Banner>
    );
  }
  if (leaderless >= briefMs)
    return (
      <Banner key="leader" tone="dead" icon="cluster">
        <b>No leader for {age(leaderless)}.</b> You can read. Changes are refused until the election ends.
      </Banner>
    );
  // The banner of an open server stays, so it comes last: it would hide the others for ever.
  if (!version || version === pageVersion) return who.open && <OpenServer isProtected={who.protectedMode} />;
  return (
    <Banner key="version" tone="pending" icon="info" action={<Button onClick={() => location.reload()}>Reload</Button>}>
      <b>The server runs {version} now.</b> This page is of {pageVersion}.
    </Banner>
  );
}

function OpenServer({ isProtected }: { isProtected: boolean }) {
  const [first, more] = isProtected
    ? ["Every program on the server's machine is admin.", "Others are refused until there is a key."]
    : ["Every program that reaches this port is admin.", "Once there is a key, every call needs one."];
  const create = (
    <Link className="btn" to="api-keys?new=key">
      Create a key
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
