import { Link } from "../../router/link.js";
import { usePath } from "../../router/location.js";

const pages = [
  ["api-keys", "Keys"],
  ["roles", "Roles"],
  ["namespaces", "Namespaces"],
] as const;

/** The pages about who may do what. */
export function AccessTabs() {
  const path = usePath();
  return (
    <nav className="tabs" aria-label="Access">
      {pages.map(([to, title]) => (
        <Link key={to} to={to} aria-current={path === to ? "page" : undefined}>
          {title}
        </Link>
      ))}
    </nav>
  );
}
