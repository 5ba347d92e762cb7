// The dialog that shows and replaces the secret with which Corvo signs the callbacks of jobs.

import { type RevealCallbackSecretResponse, WebhookService } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { isStandardSecret, standardSecretForm } from "@corvo/protocol/webhook-secret";
import { useState } from "react";
import { call } from "../../api/call.js";
import { corvo } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { Dialog } from "../../components/dialog.js";
import { TextField } from "../../components/form.js";
import { Secret } from "./secret.js";

interface CallbackSecretProps {
  current: RevealCallbackSecretResponse;
  onClose(): void;
}

export function CallbackSecretDialog({ current, onClose }: CallbackSecretProps) {
  const act = useAct();
  const [text, setText] = useState("");
  const secret = text.trim();
  const set = call(
    WebhookService.method.setCallbackSecret,
    { secret },
    corvo("webhook", "set-callback-secret", secret || "SECRET"),
  );
  return (
    <Dialog
      title="Callback secret"
      action="Replace secret"
      blocked={isStandardSecret(secret) ? undefined : `Enter a new secret: ${standardSecretForm}`}
      call={set}
      onAct={() => act(set, { done: "Callback secret replaced" })}
      onClose={onClose}
    >
      <p>Corvo signs the callbacks of this namespace's jobs with this secret.</p>
      <Secret text={current.secret} />
      {current.standardSecret !== current.secret && (
        <>
          <p>Standard Webhooks libraries need this spelling:</p>
          <Secret text={current.standardSecret} label="Copy this spelling" />
        </>
      )}
      <p>Before you replace it, make sure that your endpoint accepts the new secret.</p>
      <TextField label="New secret" value={text} onText={setText} />
    </Dialog>
  );
}
