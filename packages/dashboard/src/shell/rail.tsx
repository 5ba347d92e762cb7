// The navigation, as a sidebar on large screens and as a bottom bar on phones.
import { Icon } from "../components/icon.js";
import { useServerFact } from "../live/use-polled.js";
import { Link } from "../router/link.js";
import { exact } from "../words/numbers.js";
import { type Shown, useDestinations } from "./destinations.js";
import { Logo } from "./logo.js";
import { onPhones } from "./navigation.js";

export function Rail() {
  const groups = useDestinations();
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
          {title !== "" && <h2>{title}</h2>}
          {pages.map((page) => (
            <Link key={page.to} to={page.to} aria-current={page.current} title={page.label}>
              <Icon name={page.icon} />
              <span className="label">{page.label}</span>
              <Count page={page} />
            </Link>
          ))}
        </div>
      ))}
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

function Count({ page: { count, hot } }: { page: Shown }) {
  if (!count) return null;
  return <span className={`count ${hot ? "hot" : ""}`}>{count}</span>;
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
