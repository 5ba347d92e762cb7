// The button that downloads a backup.
import { createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-web";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { useEffect, useRef, useState } from "react";
import { describeError } from "../../api/errors.js";
import { serverNow } from "../../api/server-status.js";
import { apiUrl } from "../../api/transport.js";
import { ActionButton } from "../../components/button.js";
import { saveFile } from "../../components/save-file.js";
import { toast } from "../../components/toast.js";
import { bytes } from "../../words/numbers.js";

/** This client uses the binary format, because JSON would make the backup a third larger. */
const admin = createClient(AdminService, createConnectTransport({ baseUrl: apiUrl, useBinaryFormat: true }));
/** The browser keeps the whole file until it is saved. The command line has no such limit. */
const bytesMax = 1_000_000_000;

/** Downloads a backup. A file is saved only if the archive has arrived whole. */
export function BackupButton() {
  const [received, setReceived] = useState<number>();
  const running = useRef<AbortController>(undefined);
  useEffect(() => () => running.current?.abort(), []);
  const start = async (): Promise<void> => {
    const call = new AbortController();
    running.current = call;
    setReceived(0);
    try {
      const size = await download(call.signal, setReceived);
      toast({ text: `Backup downloaded (${bytes(size)})` });
    } catch (cause) {
      const why = call.signal.aborted ? "The download stopped because you left the page." : describeError(cause).title;
      toast({ text: `The backup failed. ${why}`, failed: true });
    } finally {
      call.abort();
      setReceived(undefined);
    }
  };
  return (
    <ActionButton
      method={AdminService.method.backup}
      icon="download"
      busy={received !== undefined}
      onClick={() => void start()}
    >
      {received ? bytes(received) : "Download backup"}
    </ActionButton>
  );
}

/** Downloads a backup, and returns the size of the file. */
async function download(signal: AbortSignal, onProgress: (size: number) => void): Promise<number> {
  const parts: Blob[] = [];
  let size = 0;
  for await (const { data } of admin.backup({}, { signal })) {
    size += data.length;
    if (size > bytesMax)
      throw new Error(`the browser cannot download more than ${bytes(bytesMax)}. Run "corvo backup create" instead`);
    parts.push(new Blob([data as Uint8Array<ArrayBuffer>]));
    onProgress(size);
  }
  const time = new Date(serverNow()).toISOString().replace(/[-:]|\.\d+/g, "");
  saveFile(`corvo-${time}.backup`, "application/octet-stream", parts);
  return size;
}
