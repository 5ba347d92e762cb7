// The sheet behind "More" on a phone. It lists every page in the groups of the sidebar.
import { Dialog } from "../components/dialog.js";
import { useDestinations } from "./destinations.js";
import { PageEntry } from "./rail.js";

export function AllPages({ onClose }: { onClose(): void }) {
  const groups = useDestinations().filter(({ pages }) => pages.length > 0);
  return (
    <Dialog title="All pages" onClose={onClose}>
      <nav className="all-pages" aria-label="All pages">
        {groups.map(({ title, pages }) => (
          <div key={title}>
            <h3>{title}</h3>
            {pages.map((page) => (
              <PageEntry key={page.to} page={page} onClick={onClose} />
            ))}
          </div>
        ))}
      </nav>
    </Dialog>
  );
}
