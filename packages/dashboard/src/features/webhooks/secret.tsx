// Shows signing secrets, and replaces that of a webhook. The server reveals a webhook's secret only when it creates it.
import type { Webhook } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { useState } from "react";
import { useActOnce } from "../../components/act.js";
import { Button } from "../../components/button.js";
import { copyText } from "../../components/copy.js";
import { Dialog } from "../../components/dialog.js";
import { replaceSecret } from "./calls.js";

export function Secret({ text, label = "Copy secret" }: { text: string; label?: string }) {
  return (
    <div className="with-copy">
      <pre className="secret">{text}</pre>
      <Button icon="copy" label={label} onClick={() => void copyText(text, "Secret copied")} />
    </div>
  );
}

export function NewSecretDialog({ secret, onClose }: { secret: string; onClose(): void }) {
  return (
    <Dialog title="Webhook signing secret" onClose={onClose}>
      <p>Use this secret to verify the signature of each delivery. Copy it now, because it will not be shown again.</p>
      <Secret text={secret} />
    </Dialog>
  );
}

export function ReplaceSecretDialog({ webhook, onClose }: { webhook: Webhook; onClose(): void }) {
  const act = useActOnce();
  const [secret, setSecret] = useState("");
  if (secret !== "") return <NewSecretDialog secret={secret} onClose={onClose} />;
  const replace = replaceSecret(webhook);
  const done = (response: { secret: string }): string => {
    setSecret(response.secret);
    return "Secret created";
  };
  return (
    <Dialog
      title="Create a new secret"
      action="Create secret"
      danger={webhook.hasSecret}
      call={replace}
      // The dialog stays open to show the secret.
      onAct={() => act(replace, { done }).then(() => false)}
      onClose={onClose}
    >
      <p>
        {webhook.hasSecret && "The current secret cannot be shown again. "}
        Corvo signs all further deliveries to {webhook.url} with the new secret, so give it to your endpoint at once.
      </p>
    </Dialog>
  );
}
