// What a panel shows while it is loading, when it is empty, and after an error.
import type { DescMethod } from "@bufbuild/protobuf";
import type { ReactNode } from "react";
import { inNamespace } from "../api/call.js";
import { describeError, isForbidden } from "../api/errors.js";
import { useLater } from "../api/server-status.js";
import { useSession } from "../api/session.js";
import { Button } from "./button.js";
import { copyText } from "./copy.js";
import { ErrorBoundary } from "./error-boundary.js";
import { Icon } from "./icon.js";

/** A loading placeholder. The skeleton only appears after 150 ms, to avoid flicker. */
export function Loading() {
  const visible = useLater(150);
  const long = useLater(2000);
  return (
    <div className="panel pad" aria-busy>
      {visible && [1, 2, 3, 4].map((line) => <span key={line} className="bone" />)}
      {long && <p className="t-12 muted">Still loading. Searches are faster if you filter by queue or time.</p>}
    </div>
  );
}

/**
 * The placeholder for the data of `usePolled`. That data only arrives if the user may poll and call these methods,
 * so other users are told what they lack.
 */
export function LoadingLive({ needs }: { needs: readonly DescMethod[] }) {
  const session = useSession();
  const missing = needs.filter((method) => !session.may(method)).map((method) => session.needs(method));
  if (!session.mayPoll) missing.unshift("live:read");
  if (missing.length === 0) return <Loading />;
  return (
    <Empty
      title="This page needs the role readonly, on-call, operator or admin"
      command="corvo key create NAME --role readonly"
    >
      You lack the {missing.length === 1 ? "permission" : "permissions"} {missing.join(" and ")}. Sign out and use a key
      with one of these roles. An admin can create it with this command:
    </Empty>
  );
}

/** An empty state, optionally with a command that creates the first item. */
export function Empty({ title, children, command }: { title: string; children?: ReactNode; command?: string }) {
  return (
    <div className="panel pad">
      <h2>{title}</h2>
      {children !== undefined && <p className="muted">{children}</p>}
      {command !== undefined && <Example command={command} />}
    </div>
  );
}

function Example({ command }: { command: string }) {
  // What follows `--` belongs to another program.
  const [own, ...rest] = command.split(" -- ");
  const line = [inNamespace(own), ...rest].join(" -- ");
  return (
    <div className="snippet">
      <code>{line}</code>
      <Button kind="quiet" icon="copy" label="Copy command" onClick={() => copyText(line)} />
    </div>
  );
}

/** The error state of a failed request. */
export function Failed({ error, retry }: { error: unknown; retry?: () => void }) {
  const { title, next, reason } = describeError(error);
  const forbidden = isForbidden(error);
  return (
    <div className="panel pad" role="alert">
      <h2 className={forbidden ? "" : "tone s-dead"}>
        <Icon name={forbidden ? "lock" : "warn"} />
        {title}
      </h2>
      {next !== "" && <p className="muted">{next}</p>}
      <p className="t-12 faint">
        {retry && !forbidden && <Button onClick={retry}>Try again</Button>} {reason}
      </p>
    </div>
  );
}

/**
 * Renders a query's data, error or loading state. Stale data stays visible after an error, unless permission was
 * denied.
 */
export function Loaded<T>({
  query,
  children,
}: {
  query: { data: T | undefined; error: unknown; refetch(): unknown };
  children(data: T): ReactNode;
}) {
  if (query.data !== undefined && !isForbidden(query.error))
    return <ErrorBoundary data={query.data}>{children(query.data)}</ErrorBoundary>;
  if (query.error) return <Failed error={query.error} retry={() => void query.refetch()} />;
  return <Loading />;
}
