// The frame around every page.
import { type ReactNode, useMemo, useState } from "react";
import { useSession } from "../api/session.js";
import { Button } from "../components/button.js";
import { Dialog } from "../components/dialog.js";
import { Icon } from "../components/icon.js";
import { Toasts } from "../components/toast.js";
import { usePath, useQueryParameter } from "../router/location.js";
import { AllPages } from "./all-pages.js";
import { Banners } from "./banners.js";
import { explainCutText } from "./cut-text.js";
import { keyHelp, useKeys } from "./keys.js";
import { LiveBadge } from "./live-badge.js";
import { Palette } from "./palette.js";
import { PhoneBar, Rail } from "./rail.js";
import { signOut } from "./sign-out.js";
import { NamespaceMenu, ZoneMenu } from "./switches.js";
import { switchTheme } from "./theme.js";

const findKey = /Mac|iPhone|iPad/.test(navigator.userAgent) ? "⌘K" : "Ctrl K";

/** Lays out the sidebar, the top bar and the current page. */
export function AppShell({ children }: { children: ReactNode }) {
  const [floating, setFloating] = useState<"palette" | "help" | "pages">();
  const open = useMemo(() => ({ palette: () => setFloating("palette"), help: () => setFloating("help") }), []);
  const close = (): void => setFloating(undefined);
  // On a phone, one decision fills the window.
  const path = usePath();
  const isDecision = useQueryParameter("job")[0] !== "" && path === "inbox";
  useKeys(open);
  return (
    <div className={isDecision ? "shell in-item" : "shell"}>
      <a
        className="skip"
        href="#main"
        onClick={(event) => {
          event.preventDefault();
          document.getElementById("main")?.focus();
        }}
      >
        Skip to content
      </a>
      <Rail />
      <TopBar onFind={open.palette} />
      <main id="main" tabIndex={-1} onPointerMove={explainCutText}>
        <Banners />
        {children}
      </main>
      <PhoneBar onMore={() => setFloating("pages")} />
      <Toasts />
      {floating === "palette" && <Palette onClose={close} />}
      {floating === "pages" && <AllPages onClose={close} />}
      {floating === "help" && <KeyHelp onClose={close} />}
    </div>
  );
}

function TopBar({ onFind }: { onFind(): void }) {
  const { who } = useSession();
  return (
    <header className="top">
      <span className="ns-label muted">Namespace</span>
      <NamespaceMenu />
      <button type="button" className="find" onClick={onFind}>
        <Icon name="search" />
        Find a job, queue or page<kbd aria-hidden>{findKey}</kbd>
      </button>
      <LiveBadge />
      <ZoneMenu />
      <Button kind="quiet" icon="theme" label="Toggle dark mode" onClick={switchTheme} />
      {who.open ? (
        <span className="who muted">anonymous</span>
      ) : (
        <Button kind="quiet" onClick={signOut} title="Sign out">
          {who.principal}
        </Button>
      )}
    </header>
  );
}

function KeyHelp({ onClose }: { onClose(): void }) {
  return (
    <Dialog title="Keyboard shortcuts" onClose={onClose}>
      <dl className="facts keys">
        {keyHelp.map(([keys, effect]) => (
          <div key={keys}>
            <dt>{keys}</dt>
            <dd>{effect}</dd>
          </div>
        ))}
      </dl>
    </Dialog>
  );
}
