import { type Webhook, type WebhookDelivery, WebhookService } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { useAct } from "../../api/act.js";
import { useSession } from "../../api/session.js";
import { ActionButton, lacking } from "../../components/button.js";
import { Age, StateMark } from "../../components/data.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { count, exact } from "../../words/numbers.js";
import { msOf } from "../../words/time.js";
import { JobLink } from "../job/facts.js";
import { redeliver } from "./calls.js";

const shown = 100;

/** The events that a webhook has not got: those that wait, and those that were given up. */
export function Deliveries({ webhook: { id, dead, pending, namespace } }: { webhook: Webhook }) {
  const blocked = lacking(useSession().lacksFor({ namespace }));
  const deliveries = useLive(WebhookService.method.listWebhookDeliveries, { id, limit: shown }, { everyMs: 3000 });
  const act = useAct();
  const again = redeliver(id);
  return (
    <section className="band" aria-label="Not delivered">
      <div className="w6 flush">
        <Loaded query={deliveries}>
          {({ deliveries: rows }) =>
            rows.length === 0 ? (
              <Empty title="No event waits for it">Events that wait for it, or that were given up, appear here.</Empty>
            ) : (
              <>
                <div className="cap bar-head">
                  <h2>Not delivered</h2>
                  {dead > 0n && (
                    <ActionButton
                      call={again}
                      blocked={blocked}
                      icon="retrying"
                      onClick={() => void act(again, { done: "They are sent again" })}
                    >
                      Send {count(dead, "event")} again
                    </ActionButton>
                  )}
                </div>
                <DataTable
                  label="Not delivered, oldest first"
                  layout="t-deliveries"
                  columns={[
                    ...columns,
                    { ...againColumn, cell: (delivery) => <Again id={id} delivery={delivery} blocked={blocked} /> },
                  ]}
                  rows={rows}
                  idOf={({ eventId, state }) => `${eventId} ${state}`}
                />
                {dead + pending > BigInt(rows.length) && (
                  <p className="list-end">
                    The oldest {exact(rows.length)} of {exact(dead + pending)}
                  </p>
                )}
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
      state === "dead" ? <StateMark state="dead" word="given up" /> : <StateMark state="pending" word="waits" />,
  },
  { title: "Tries", number: true, cell: ({ attempts }) => attempts },
  {
    title: "Last answer",
    className: "muted",
    cell: ({ lastError }) => <span title={lastError}>{lastError || "–"}</span>,
  },
  { title: "Happened", number: true, phone: 4, cell: ({ at }) => <Age since={msOf(at)} /> },
];
const againColumn = { title: "Send again", quiet: true, className: "over" };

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
      label="Send again"
      onClick={() => void act(again, { done: "The event is sent again" })}
    />
  );
}
