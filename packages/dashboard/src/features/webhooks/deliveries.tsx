// The list of a webhook's pending and failed deliveries.
import { type Webhook, type WebhookDelivery, WebhookService } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { useState } from "react";
import { useSession } from "../../api/session.js";
import { useAct } from "../../components/act.js";
import { ActionButton, missingPermission } from "../../components/button.js";
import { Age, StateMark } from "../../components/data.js";
import { JobLink } from "../../components/job-link.js";
import { Pager } from "../../components/pager.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { count } from "../../words/numbers.js";
import { msOf } from "../../words/time.js";
import { redeliver } from "./calls.js";

const pageSize = 100;
const offsetMax = 10_000;

/** The events that a webhook has not got: those that wait, and those that were given up. */
export function Deliveries({ webhook: { id, dead, pending, namespace } }: { webhook: Webhook }) {
  const blocked = missingPermission(useSession().lacksFor({ namespace }));
  const [offset, setOffset] = useState(0);
  const request = { id, offset, limit: pageSize };
  const deliveries = useLive(WebhookService.method.listWebhookDeliveries, request, { everyMs: 3000 });
  const act = useAct();
  const again = redeliver(id);
  return (
    <section className="band" aria-label="Undelivered events">
      <div className="w6 flush">
        <Loaded query={deliveries}>
          {({ deliveries: rows }) =>
            rows.length === 0 && offset === 0 ? (
              <Empty title="No undelivered events">Pending and failed deliveries for this webhook appear here.</Empty>
            ) : (
              <>
                <div className="cap bar-head">
                  <h2>Undelivered events</h2>
                  {dead > 0n && (
                    <ActionButton
                      call={again}
                      blocked={blocked}
                      icon="retrying"
                      onClick={() => void act(again, { done: "Redelivery started" })}
                    >
                      Redeliver {count(dead, "event")}
                    </ActionButton>
                  )}
                </div>
                <DataTable
                  label="Undelivered events, oldest first"
                  layout="t-deliveries"
                  columns={[
                    ...columns,
                    { ...againColumn, cell: (delivery) => <Again id={id} delivery={delivery} blocked={blocked} /> },
                  ]}
                  rows={rows}
                  idOf={({ eventId, state }) => `${eventId} ${state}`}
                />
                <Pager
                  offset={offset}
                  rows={rows.length}
                  // The counts are older or newer than the rows, and a page that is not full is the last.
                  total={rows.length < pageSize ? offset + rows.length : Number(dead + pending)}
                  pageSize={pageSize}
                  offsetMax={offsetMax}
                  beyond="The others appear when these have been delivered."
                  onTurn={setOffset}
                />
              </>
            )
          }
        </Loaded>
      </div>
    </section>
  );
}

const columns: Column<WebhookDelivery>[] = [
  { title: "Event", phone: 1, cell: ({ type, eventId }) => <b title={eventId}>{type.replaceAll("_", " ")}</b> },
  { title: "Job", phone: 2, cell: ({ jobId }) => jobId && <JobLink id={jobId} /> },
  { title: "Queue", className: "muted", low: true, cell: ({ queue }) => queue || "–" },
  {
    title: "State",
    phone: 3,
    cell: ({ state }) =>
      state === "dead" ? <StateMark state="dead" word="failed" /> : <StateMark state="pending" word="pending" />,
  },
  { title: "Attempts", number: true, cell: ({ attempts }) => attempts },
  {
    title: "Last error",
    className: "muted",
    cell: ({ lastError }) => <span title={lastError}>{lastError || "–"}</span>,
  },
  { title: "Age", number: true, phone: 4, cell: ({ at }) => <Age since={msOf(at)} /> },
];
const againColumn = { title: "Redeliver", quiet: true, className: "over" };

function Again({
  id,
  delivery: { eventId, state },
  blocked,
}: {
  id: string;
  delivery: WebhookDelivery;
  blocked?: string;
}) {
  const act = useAct();
  const again = redeliver(id, [eventId]);
  if (state !== "dead") return null;
  return (
    <ActionButton
      call={again}
      blocked={blocked}
      kind="quiet"
      icon="retrying"
      label="Redeliver"
      onClick={() => void act(again, { done: "Redelivery started" })}
    />
  );
}
