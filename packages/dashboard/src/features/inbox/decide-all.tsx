// Approves or rejects all jobs of the inbox, or of its chosen queue, and says which ones need their own answers.
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { useState } from "react";
import { createPortal } from "react-dom";
import { ActionButton } from "../../components/button.js";
import { exactly } from "../../words/conditions.js";
import { actionWords } from "../bulk/actions.js";
import { PlanDialog } from "../bulk/plan-dialog.js";

const decisions = ["approve", "reject"] as const;

interface DecideAllProps {
  queue: string;
  /** The jobs of the page that is shown. */
  held: readonly JobSummary[];
  total: number;
}

export function DecideAll({ queue, held, total }: DecideAllProps) {
  const [action, setAction] = useState<(typeof decisions)[number]>();
  const ownAnswers = held.filter(({ holds }) => [HoldKind.QUESTION, HoldKind.RESERVATION].includes(holds[0]?.kind));
  const query = `state:held${queue && ` queue:${exactly(queue)}`}`;
  return (
    <>
      {total > 1 && (
        <div className="decide-all">
          {ownAnswers.length < total &&
            decisions.map((decision) => (
              <ActionButton key={decision} method={BulkService.method.bulk} onClick={() => setAction(decision)}>
                {actionWords[decision].verb} all…
              </ActionButton>
            ))}
          {ownAnswers.length > 0 && (
            <p className="t-12 muted">
              Questions and budget reservations cannot be approved in bulk. Each needs its own answer.
            </p>
          )}
        </div>
      )}
      {action &&
        createPortal(
          <PlanDialog action={action} scope={{ query }} onClose={() => setAction(undefined)} />,
          document.body,
        )}
    </>
  );
}
