// The page that lists and manages webhooks.
import { type RevealCallbackSecretResponse, type Webhook, WebhookService } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { useSession } from "../../api/session.js";
import { corvo } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { Age, Amount, StateMark } from "../../components/data.js";
import { Dialog } from "../../components/dialog.js";
import { Menu, type MenuItem } from "../../components/menu.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { useQueryParameter, withQuery } from "../../router/location.js";
import { count } from "../../words/numbers.js";
import { msOf } from "../../words/time.js";
import { CallbackSecretDialog } from "./callback-secret-dialog.js";
import * as calls from "./calls.js";
import { Deliveries } from "./deliveries.js";
import { ReplaceSecretDialog } from "./secret.js";
import { WebhookDialog } from "./webhook-dialog.js";

const { listWebhooks, revealCallbackSecret, setWebhook, testWebhook } = WebhookService.method;

export default function WebhooksPage() {
  const webhooks = useLive(listWebhooks, {}, { everyMs: 5000 });
  const [edited, setEdited] = useState<Webhook | "new">();
  const [toDelete, setToDelete] = useState<Webhook>();
  const [toRenew, setToRenew] = useState<Webhook>();
  const [secret, setSecret] = useState<RevealCallbackSecretResponse>();
  const act = useAct();
  const reveal = () =>
    act(calls.revealCallbackSecret(), {
      done: (response) => {
        setSecret(response);
        return "Callback secret revealed";
      },
    });
  const all = webhooks.data?.webhooks;
  const [chosen] = useQueryParameter("id");
  const current = all?.find(({ id }) => id === chosen) ?? all?.find(hasFailures) ?? all?.[0];
  const failing = all?.filter(hasFailures).length ?? 0;
  const dropped = all?.reduce((sum, webhook) => sum + webhook.dropped, 0n) ?? 0n;
  return (
    <>
      <PageHead
        title="Webhooks"
        call={call(listWebhooks, {}, corvo("webhook", "list"))}
        count={all && String(all.length)}
        summary={
          all && (
            <>
              <b>
                {failing === 0
                  ? "No deliveries are failing."
                  : `${count(failing, "webhook has", "webhooks have")} failed deliveries.`}
              </b>{" "}
              {dropped > 0n && `${count(dropped, "event was", "events were")} dropped.`}
            </>
          )
        }
      >
        <ActionButton method={revealCallbackSecret} onClick={() => void reveal()}>
          Callback secret
        </ActionButton>
        <ActionButton method={setWebhook} icon="plus" onClick={() => setEdited("new")}>
          Add webhook
        </ActionButton>
      </PageHead>
      <Loaded query={webhooks}>
        {({ webhooks: rows }) =>
          rows.length === 0 ? (
            <Empty title="No webhooks yet">
              A webhook sends an HTTP request to your application when an event occurs, such as a job completing.
            </Empty>
          ) : (
            <>
              <DataTable
                label="Webhooks"
                layout="t-webhooks"
                rows={rows}
                idOf={({ id }) => id}
                selected={new Set([current?.id ?? ""])}
                columns={[
                  ...columns,
                  {
                    title: "Actions",
                    quiet: true,
                    className: "row-more",
                    cell: (webhook) => (
                      <Actions
                        webhook={webhook}
                        onEdit={() => setEdited(webhook)}
                        onRenew={() => setToRenew(webhook)}
                        onDelete={() => setToDelete(webhook)}
                      />
                    ),
                  },
                ]}
              />
              {current && <Deliveries key={current.id} webhook={current} />}
            </>
          )
        }
      </Loaded>
      {edited && <WebhookDialog webhook={edited === "new" ? undefined : edited} onClose={() => setEdited(undefined)} />}
      {toRenew && <ReplaceSecretDialog webhook={toRenew} onClose={() => setToRenew(undefined)} />}
      {secret && <CallbackSecretDialog current={secret} onClose={() => setSecret(undefined)} />}
      {toDelete && (
        <Dialog
          title="Delete this webhook"
          action="Delete webhook"
          danger
          onClose={() => setToDelete(undefined)}
          call={calls.remove(toDelete.id)}
          onAct={() => act(calls.remove(toDelete.id), { done: "Webhook deleted" })}
        >
          <p>
            {toDelete.url ? `${toDelete.url} will stop receiving events` : "New callbacks will still be sent"}, and{" "}
            {count(toDelete.pending + toDelete.dead, "undelivered event")} will be discarded.
          </p>
        </Dialog>
      )}
    </>
  );
}

const hasFailures = ({ failing, dead, gone, backoffUntil }: Webhook): boolean =>
  failing || dead > 0n || gone || backoffUntil !== undefined;

const columns: Column<Webhook>[] = [
  {
    title: "URL",
    phone: 1,
    className: "name",
    cell: ({ id, url }) => (
      <Link to={withQuery("webhooks", { id })} title={url}>
        {url || "Callbacks of jobs"}
      </Link>
    ),
  },
  { title: "Status", phone: 3, cell: (webhook) => <Status webhook={webhook} /> },
  { title: "Events", phone: 2, className: "muted", cell: ({ events }) => events.join(", ") },
  { title: "Last sent", number: true, phone: 4, cell: ({ lastDeliveryAt }) => <Age since={msOf(lastDeliveryAt)} /> },
  { title: "Delivered", number: true, cell: ({ delivered }) => <Amount value={delivered} /> },
  { title: "Pending", number: true, cell: ({ pending }) => <Amount value={pending} /> },
  { title: "Failed", number: true, cell: ({ dead }) => <Amount value={dead} tone="dead" /> },
];

function Status({
  webhook: { enabled, gone, failing, backoffUntil, lastError, lastDeliveryAt },
}: {
  webhook: Webhook;
}) {
  if (gone) return <StateMark state="dead" icon="pause" word="disabled by status 410" />;
  if (!enabled) return <StateMark state="pending" icon="pause" word="disabled" />;
  if (backoffUntil) return <StateMark state="retrying" word={`backing off: ${lastError}`} />;
  if (lastError !== "") return <StateMark state="dead" icon="warn" word={lastError} />;
  if (failing) return <StateMark state="retrying" word="retrying some events" />;
  return lastDeliveryAt ? (
    <StateMark state="completed" word="healthy" />
  ) : (
    <span className="faint">no deliveries yet</span>
  );
}

interface ActionsProps {
  webhook: Webhook;
  onEdit(): void;
  onRenew(): void;
  onDelete(): void;
}

function Actions({ webhook, onEdit, onRenew, onDelete }: ActionsProps) {
  const { id, url, dead, namespace, enabled, backoffUntil } = webhook;
  const needs = useSession().lacksFor({ namespace });
  const act = useAct();
  const enable: MenuItem = {
    label: enabled ? "Send waiting events now" : "Enable",
    icon: "resume",
    call: calls.enable(webhook),
    act: () => void act(calls.enable(webhook), { done: enabled ? "Backoff ended" : "Webhook enabled" }),
  };
  const items: MenuItem[] = [
    ...(!enabled || backoffUntil ? [enable] : []),
    {
      label: "Send a test event",
      icon: "resume",
      call: calls.test(id),
      act: () => void act(calls.test(id), { done: "Test event queued for delivery" }),
    },
    ...(dead > 0n
      ? [
          {
            label: `Redeliver ${count(dead, "event")}`,
            icon: "retrying" as const,
            call: calls.redeliver(id),
            act: () => void act(calls.redeliver(id), { done: "Redelivery started" }),
          },
        ]
      : []),
    { label: "Edit", icon: "edit", method: setWebhook, act: onEdit },
    { label: "Create a new secret", icon: "lock", method: setWebhook, act: onRenew },
    { label: "Delete", icon: "trash", call: calls.remove(id), act: onDelete },
  ];
  // The built-in webhook for callbacks has no URL to test, and no settings.
  const offered = items.filter(
    (item) => url !== "" || (item.method !== setWebhook && item.call?.method !== testWebhook),
  );
  return (
    <Menu
      kind="quiet"
      icon="more"
      label={`Actions for ${url || "callbacks"}`}
      items={offered.map((item) => ({ ...item, needs }))}
    />
  );
}
