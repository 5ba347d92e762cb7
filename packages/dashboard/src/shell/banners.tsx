// The banners above the page that warn about problems such as a lost connection.

import { ConditionKind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { useQueryClient } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { serverNow } from "../api/server-status.js";
import { Button } from "../components/button.js";
import { Icon, type IconName } from "../components/icon.js";
import { usePolled, useServerFact } from "../live/use-polled.js";
import { Link } from "../router/link.js";
import { sentence } from "../words/cluster.js";
import { age } from "../words/numbers.js";
import type { StateName } from "../words/states.js";
import { clock, msOf } from "../words/time.js";
import { useDisconnectedMs } from "./live-badge.js";

/** Shorter interruptions show no banner, because it would shift the page. */
const briefMs = 2000;

/** Shows the most serious server-wide problem above the page. */
export function Banners() {
  const silence = useDisconnectedMs();
  const queries = useQueryClient();
  const version = useServerFact("serverVersion");
  const conditions = usePolled("serverConditions") ?? [];
  if (silence !== undefined && silence >= briefMs) {
    const again = <Button onClick={() => void queries.refetchQueries({ type: "active" })}>Reconnect now</Button>;
    return (
      <Banner key="silence" tone="held" icon="offline" action={again}>
        <b>Disconnected for {age(silence)}.</b> Showing data from {clock(serverNow() - silence, serverNow())}.
      </Banner>
    );
  }
  const noLeader = conditions.find(({ kind }) => kind === ConditionKind.NO_LEADER);
  const leaderlessMs = noLeader ? serverNow() - msOf(noLeader.since)! : 0;
  if (noLeader && leaderlessMs >= briefMs)
    return (
      <Banner key="leader" tone="dead" icon="cluster">
        <b>{sentence(noLeader.message)}</b> This began {age(leaderlessMs)} ago. You can still view data.
      </Banner>
    );
  // The banner of an open server stays, so it comes last: it would hide the others for ever.
  const open = conditions.find(({ area }) => area === "access");
  if (!version || version === pageVersion) return open && <OpenServer message={open.message} />;
  return (
    <Banner key="version" tone="pending" icon="info" action={<Button onClick={() => location.reload()}>Reload</Button>}>
      <b>The server is now running version {version}.</b> This page is from version {pageVersion}.
    </Banner>
  );
}

function OpenServer({ message }: { message: string }) {
  const create = (
    <Link className="btn" to="api-keys?new=key">
      Create an API key
    </Link>
  );
  return (
    <Banner tone="held" icon="access" action={create} stays>
      {sentence(message)}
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
