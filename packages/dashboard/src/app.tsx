// The root component, which shows either the sign-in form or the page for the current address.
import { createQueryOptions, TransportProvider, useQuery } from "@connectrpc/connect-query";
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { QueryCache, QueryClient, QueryClientProvider } from "@tanstack/react-query";
import { Suspense, useEffect, useMemo } from "react";
import { isForbidden, isSignedOut, isUnreachable } from "./api/errors.js";
import { followOtherTabs } from "./api/identity.js";
import { chosenNamespace, enterNamespace } from "./api/namespace.js";
import { auth, Session, SessionContext } from "./api/session.js";
import { transport } from "./api/transport.js";
import { ErrorBoundary } from "./components/error-boundary.js";
import { PageHead } from "./components/page-head.js";
import { Failed, Loading } from "./components/panel-state.js";
import { Link } from "./router/link.js";
import { currentPath, navigate, usePath } from "./router/location.js";
import { match } from "./router/match.js";
import { moved, routes } from "./routes.js";
import { FirstKey } from "./shell/new-key.js";
import { AppShell } from "./shell/shell.js";
import { SignIn } from "./shell/sign-in.js";
import { useZone } from "./shell/zone.js";

const { queryKey: sessionKey } = createQueryOptions(AuthService.method.whoAmI, {}, { transport });
const reloadSession = (): void => void queries.invalidateQueries({ queryKey: sessionKey });

const queries: QueryClient = new QueryClient({
  queryCache: new QueryCache({
    onError(cause, query) {
      // The key may have been revoked. Loading the session again then brings up the sign-in form.
      if (isSignedOut(cause) && query !== queries.getQueryCache().find({ queryKey: sessionKey })) reloadSession();
    },
  }),
  defaultOptions: {
    queries: {
      retry: (failures, cause) => isUnreachable(cause) && failures < 2,
      staleTime: 1000,
      // By default, polls pause while the browser is offline, and the page would not notice that its data is old.
      networkMode: "always",
    },
  },
});

/**
 * Loads the session and the page's script in parallel, and resolves when the script has loaded. Errors are shown later
 * by the components that need the results.
 */
export async function prepare(): Promise<void> {
  followOtherTabs(reloadSession);
  void queries.prefetchQuery({ queryKey: sessionKey, queryFn: () => auth.whoAmI({}) });
  const page = routes.find(([pattern]) => match(pattern, currentPath()))?.[1];
  await page?.load().catch(() => {});
}

export function App() {
  return (
    <TransportProvider transport={transport}>
      <QueryClientProvider client={queries}>
        <Gate />
        <FirstKey />
      </QueryClientProvider>
    </TransportProvider>
  );
}

/** Loads the session, and shows the sign-in form if there is none. */
function Gate() {
  const { data, error, refetch } = useQuery(
    AuthService.method.whoAmI,
    {},
    { staleTime: 60_000, refetchOnWindowFocus: "always" },
  );
  const zone = useZone();
  // Another key has signed in, which may not see the namespace that was chosen in this tab.
  const isStray = error !== null && isForbidden(error) && chosenNamespace !== "";
  useEffect(() => {
    if (isStray) enterNamespace("");
  }, [isStray]);
  const session = useMemo(() => data && new Session(data), [data]);
  if (error && isSignedOut(error))
    return (
      <SignIn
        onSignedIn={() => {
          queries.clear();
          void refetch();
        }}
      />
    );
  if (session === undefined) return error ? <Failed error={error} retry={() => void refetch()} /> : <Loading />;
  return (
    <SessionContext value={session}>
      <AppShell key={zone}>
        <CurrentPage />
      </AppShell>
    </SessionContext>
  );
}

function CurrentPage() {
  const path = usePath().replace(/\/$/, "");
  const next = Object.hasOwn(moved, path) ? moved[path] : undefined;
  useEffect(() => {
    if (next !== undefined) navigate(next, { replace: true });
  }, [next]);
  if (next !== undefined) return null;
  for (const [pattern, Page] of routes) {
    const params = match(pattern, path);
    if (params !== undefined)
      return (
        <ErrorBoundary key={path}>
          <Suspense fallback={<Loading />}>
            <Page params={params} />
          </Suspense>
        </ErrorBoundary>
      );
  }
  return (
    <PageHead title="Page not found">
      <Link className="btn" to="">
        Go to the overview
      </Link>
    </PageHead>
  );
}
