// The bar with the actions for the selected jobs.
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { useSession } from "../../api/session.js";
import { ActionButton, Button } from "../../components/button.js";
import { Menu } from "../../components/menu.js";
import { exact } from "../../words/numbers.js";
import { actionWords, type BulkAction } from "../bulk/actions.js";

const { bulk } = BulkService.method;

export interface BulkBarProps {
  /** The number of selected jobs, or undefined if all matching jobs are selected. */
  selected: number | undefined;
  /** Whether all ticked rows are held jobs, which need a decision instead of a retry. */
  areHeld: boolean;
  onAct(action: BulkAction): void;
  /** Selects all matching jobs. It is missing if the search has no condition, because that would select every job. */
  onAll?(): void;
  onClear(): void;
}

/** Offers the actions for the selected jobs. */
export function BulkBar({ selected, areHeld, onAct, onAll, onClear }: BulkBarProps) {
  const session = useSession();
  const button = (action: BulkAction) => (
    <ActionButton
      key={action}
      method={bulk}
      data-key={actionWords[action].key}
      kind="quiet"
      className={action === "hold" || action === "reject" ? "desk" : undefined}
      icon={actionWords[action].icon}
      onClick={() => onAct(action)}
    >
      {actionWords[action].verb}
      {actionWords[action].key && <kbd aria-hidden>{actionWords[action].key?.toUpperCase()}</kbd>}
    </ActionButton>
  );
  const more: BulkAction[] = ["move", "hold", "approve", "reject", "delete"];
  return (
    <section className="bulk-bar" aria-label="Selected jobs">
      <b>{selected === undefined ? "All matching jobs" : `${exact(selected)} selected`}</b>
      {selected !== undefined && onAll && (
        <Button kind="quiet" className="all" onClick={onAll}>
          Select all matching jobs
        </Button>
      )}
      <span className="sep" />
      {button(areHeld ? "approve" : "retry")}
      {button("cancel")}
      {button(areHeld ? "reject" : "hold")}
      <Menu
        kind="quiet"
        icon="more"
        label="Actions for the selected jobs"
        items={more.map((action) => ({
          label: actionWords[action].verb,
          icon: actionWords[action].icon,
          method: bulk,
          needs: session.lacksForBulk(action),
          act: () => onAct(action),
        }))}
      />
      <span className="sep" />
      <Button kind="quiet" icon="close" label="Clear the selection" data-key="Escape" onClick={onClear} />
    </section>
  );
}
