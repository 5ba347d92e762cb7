import { useEffect, useState } from "react";
import { StateMark } from "../../components/data.js";
import { Dialog } from "../../components/dialog.js";
import { JsonView } from "../../components/json-view.js";
import { useNow } from "../../live/pulse.js";
import { at, navigate } from "../../router/location.js";
import { isShortcut } from "../../shell/keys.js";
import { stateName } from "../../words/states.js";
import { summaryText } from "../../words/why.js";
import type { ListedJob } from "./rows.js";

/** The space bar shows the job whose link has the focus, without leaving the list. */
export function Peek({ rows }: { rows: readonly ListedJob[] }) {
  const [id, setId] = useState<string>();
  useEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      const row = document.activeElement?.closest("a")?.closest<HTMLElement>(".t-jobs [data-row]");
      if (event.key !== " " || !row || !isShortcut(event)) return;
      event.preventDefault();
      setId(row.dataset.row);
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);
  const row = id === undefined ? undefined : rows.find(({ job }) => job.id === id);
  return row && <Glance row={row} onClose={() => setId(undefined)} />;
}

function Glance({ row: { job }, onClose }: { row: ListedJob; onClose(): void }) {
  const now = useNow();
  return (
    <Dialog title={job.id} action="Open job" onAct={() => navigate(at("jobs", job.id))} onClose={onClose}>
      <p>
        <StateMark state={stateName(job.state)} chip /> {job.queue}
      </p>
      <p className="muted">{summaryText(job, now)}</p>
      <JsonView text={job.payloadJson} name={`${job.id}-payload`} />
    </Dialog>
  );
}
