// The dialog that shows the credentials with which a client of Amazon SQS uses an API key.
import { type ApiKey, AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { corvo } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { Button } from "../../components/button.js";
import { copyText } from "../../components/copy.js";
import { Dialog } from "../../components/dialog.js";

export function SqsDialog({ apiKey: { keyHash, name }, onClose }: { apiKey: ApiKey; onClose(): void }) {
  const act = useAct();
  const [lines, setLines] = useState<string[]>();
  const issue = call(AuthService.method.issueSqsCredentials, { keyHash }, corvo("key", "sqs", keyHash));
  const show = async (): Promise<false> => {
    await act(issue, {
      done({ accessKeyId, secretAccessKey }) {
        setLines([`AWS_ACCESS_KEY_ID=${accessKeyId}`, `AWS_SECRET_ACCESS_KEY=${secretAccessKey}`]);
        return `Got the SQS credentials of ${name}`;
      },
    });
    return false;
  };
  const asking = lines === undefined && { action: "Show credentials", call: issue, onAct: show };
  return (
    <Dialog title={`SQS credentials: ${name}`} onClose={onClose} {...asking}>
      <p>With these credentials, a client of Amazon SQS has the access of this key, until you delete the key.</p>
      {lines?.map((line) => (
        <div className="snippet" key={line}>
          <code>{line}</code>
          <Button kind="quiet" icon="copy" label={`Copy ${line.split("=")[0]}`} onClick={() => copyText(line)} />
        </div>
      ))}
    </Dialog>
  );
}
