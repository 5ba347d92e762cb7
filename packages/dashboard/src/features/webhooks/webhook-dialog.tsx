// The dialog for a webhook's settings.
import { type Webhook, WebhookService } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { useSession } from "../../api/session.js";
import { corvo, flag } from "../../api/shell.js";
import { useActOnce } from "../../components/act.js";
import { Dialog } from "../../components/dialog.js";
import { useEdit } from "../../components/edit.js";
import { TextField } from "../../components/form.js";
import { NewSecretDialog } from "./secret.js";

/** The names in a field. Stored names can contain commas and spaces, so they stay as long as the field is unchanged. */
function namesIn(text: string, stored: string[] = []): string[] {
  return text === stored.join(", ") ? stored : text.split(/[\s,]+/).filter(Boolean);
}

/** Adds or changes a webhook. The secret of a new one is shown once. */
export function WebhookDialog({ webhook, onClose }: { webhook?: Webhook; onClose(): void }) {
  const act = useActOnce();
  const edit = useEdit();
  const [url, setUrl] = useState(webhook?.url ?? "");
  const [events, setEvents] = useState(webhook?.events.join(", ") ?? "completed, dead");
  const [queues, setQueues] = useState(webhook?.queues.join(", ") ?? "");
  const [enabled, setEnabled] = useState(webhook?.enabled ?? true);
  const [secret, setSecret] = useState("");
  const [allNamespaces, setAllNamespaces] = useState(false);
  const { mayCoverAllNamespaces } = useSession();
  const isUrl = /^https?:\/\/[^\s/]+/.test(url.trim());
  const [eventNames, queueNames] = [namesIn(events, webhook?.events), namesIn(queues, webhook?.queues)];
  // Saying that a webhook is disabled would end the collection of events, which goes on after status 410.
  const staysGone = Boolean(webhook?.gone) && !enabled;
  const set = call(
    WebhookService.method.setWebhook,
    {
      id: webhook?.id,
      url: url.trim(),
      events: webhook !== undefined && eventNames.length === 0 ? ["*"] : eventNames,
      queues: queueNames,
      allQueues: Boolean(webhook?.queues.length) && queueNames.length === 0,
      enabled: staysGone ? undefined : enabled,
      allNamespaces,
      retryLimit: webhook?.retryLimit,
      generateSecret: webhook === undefined,
    },
    corvo(
      ...["webhook", "set", url.trim() || "URL", ...flag("id", webhook?.id)],
      ...eventNames.flatMap((event) => flag("event", event)),
      ...queueNames.flatMap((queue) => flag("queue", queue)),
      ...flag("all-namespaces", allNamespaces),
      // The command keeps the settings that it does not name.
      ...flag("event", webhook !== undefined && eventNames.length === 0 && "*"),
      ...flag("all-queues", Boolean(webhook?.queues.length) && queueNames.length === 0),
      ...flag("enabled", webhook?.enabled === false && enabled),
      ...flag("retry-limit", webhook?.retryLimit),
      ...[...flag("generate-secret", webhook === undefined), ...flag("disabled", !enabled && !staysGone)],
    ),
  );
  const save = async (): Promise<boolean> => {
    if (webhook) return await edit(webhook, set, { done: "Webhook saved" });
    let given = "";
    const done = await act(set, {
      done: (response) => {
        given = response.secret;
        return "Webhook added";
      },
    });
    if (given === "") return done;
    setSecret(given);
    return false;
  };
  if (secret !== "") return <NewSecretDialog secret={secret} onClose={onClose} />;
  return (
    <Dialog
      title={webhook ? "Edit webhook" : "Add webhook"}
      action={webhook ? "Save" : "Add webhook"}
      blocked={isUrl ? undefined : "Enter a URL that starts with http:// or https://"}
      call={set}
      onAct={save}
      onClose={onClose}
    >
      <TextField label="URL" type="url" value={url} onText={setUrl} placeholder="https://example.com/corvo" />
      <TextField label="Event types (* for all)" value={events} onText={setEvents} />
      <TextField label="Queues" value={queues} onText={setQueues} placeholder="All queues" />
      {!webhook && mayCoverAllNamespaces && (
        <label className="row">
          <input
            type="checkbox"
            className="check"
            checked={allNamespaces}
            onChange={(event) => setAllNamespaces(event.target.checked)}
          />
          Include all namespaces
        </label>
      )}
      <label className="row">
        <input
          type="checkbox"
          className="check"
          checked={enabled}
          onChange={(event) => setEnabled(event.target.checked)}
        />
        Enabled
      </label>
    </Dialog>
  );
}
