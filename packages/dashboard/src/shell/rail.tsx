// The navigation, as a sidebar on large screens and as a bottom bar on phones.
import { useState } from "react";
import { Icon } from "../components/icon.js";
import { useServerFact } from "../live/use-polled.js";
import { Link } from "../router/link.js";
import { exact } from "../words/numbers.js";
import { type Shown, useDestinations } from "./destinations.js";
import { Logo } from "./logo.js";
import { onPhones } from "./navigation.js";
import { useUsedFeatures } from "./used-features.js";

export function Rail() {
  const used = useUsedFeatures();
  const [showsUnused, setShowsUnused] = useState(false);
  const isUsed = ({ feature, current }: Shown): boolean =>
    feature === undefined || current !== undefined || used.includes(feature);
  const destinations = useDestinations();
  const groups = destinations
    .map(({ title, pages }) => ({ title, pages: pages.filter(isUsed) }))
    .filter(({ pages }) => pages.length > 0);
  const unused = destinations.flatMap(({ pages }) => pages).filter((page) => !isUsed(page));
  const version = useServerFact("serverVersion");
  const node = useServerFact("leaderId");
  const index = useServerFact("logIndex") ?? 0n;
  return (
    <nav className="rail" aria-label="Pages">
      <Link className="brand" to="">
        <Logo />
        <span className="label">Corvo</span>
      </Link>
      {groups.map(({ title, pages }) => (
        <div key={title}>
          <h2>{title}</h2>
          {pages.map((page) => (
            <PageEntry key={page.to} page={page} />
          ))}
        </div>
      ))}
      {unused.length > 0 && (
        <div className="unused">
          <button
            type="button"
            aria-expanded={showsUnused}
            title={`Not in use yet: ${unused.map(({ label }) => label).join(", ")}`}
            onClick={() => setShowsUnused(!showsUnused)}
          >
            <Icon name={showsUnused ? "down" : "right"} />
            <span className="label">More features</span>
          </button>
          {showsUnused && unused.map((page) => <PageEntry key={page.to} page={page} />)}
        </div>
      )}
      {version && (
        <footer>
          {version}
          {node && ` on ${node}`}
          <br />
          log index {exact(index)}
        </footer>
      )}
    </nav>
  );
}

export function PageEntry({ page, onClick }: { page: Shown; onClick?(): void }) {
  const { to, label, icon, current, count, hot } = page;
  return (
    <Link to={to} aria-current={current} title={label} onClick={onClick}>
      <Icon name={icon} />
      <span className="label">{label}</span>
      {count ? <span className={`count ${hot ? "hot" : ""}`}>{count}</span> : null}
    </Link>
  );
}

/** The navigation bar that replaces the sidebar on phones. */
export function PhoneBar({ onMore }: { onMore(): void }) {
  const pages = useDestinations().flatMap((group) => group.pages);
  return (
    <nav className="phone-bar" aria-label="Main pages">
      {onPhones
        .flatMap((path) => pages.find(({ to }) => to === path) ?? [])
        .map(({ to, label, icon, current, count }) => (
          <Link key={to} to={to} aria-current={current}>
            <Icon name={icon} />
            {label}
            {count ? <b>{count}</b> : null}
          </Link>
        ))}
      <button
        type="button"
        aria-current={pages.some(({ to, current }) => current && !onPhones.includes(to)) || undefined}
        onClick={onMore}
      >
        <Icon name="menu" />
        More
      </button>
    </nav>
  );
}
