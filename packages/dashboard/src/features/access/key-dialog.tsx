// The dialog that creates an API key.

import { skipToken } from "@connectrpc/connect-query";
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { NamespaceService } from "@corvo/gen/corvo/v1/namespace_pb.js";
import { useQueryClient } from "@tanstack/react-query";
import { useRef, useState } from "react";
import { call } from "../../api/call.js";
import { handOverToFirstKey } from "../../api/identity.js";
import { serverNow } from "../../api/server-status.js";
import { signIn, useSession } from "../../api/session.js";
import { corvo, flag } from "../../api/shell.js";
import { useActOnce } from "../../components/act.js";
import { Dialog } from "../../components/dialog.js";
import { Select, TextField } from "../../components/form.js";
import { useLive } from "../../live/use-live.js";
import { NewKeyDialog, showFirstKey } from "../../shell/new-key.js";
import { msOf } from "../../words/time.js";

const builtIn = [
  { value: "readonly", label: "readonly: can view, but not change anything" },
  { value: "worker", label: "worker: can enqueue and process jobs" },
  { value: "app", label: "app: can also search, cancel and schedule jobs" },
  { value: "on-call", label: "on-call: can manage jobs and queues, but not see job data" },
  { value: "operator", label: "operator: can also manage jobs and queues" },
  { value: "admin", label: "admin: can also manage keys and settings" },
];

const lifetimes = [
  { value: "", label: "Never" },
  { value: "1", label: "In a day" },
  { value: "30", label: "In 30 days" },
  { value: "365", label: "In a year" },
];

const dayMs = 86_400_000;

function lifetimesUntil(endMs: number | undefined) {
  if (endMs === undefined) return lifetimes;
  const shorter = lifetimes.filter(({ value }) => value !== "" && serverNow() + Number(value) * dayMs < endMs);
  return [{ value: "", label: "When your own key expires" }, ...shorter];
}

/** Creates a key and shows it once. */
export function KeyDialog({ onClose }: { onClose(): void }) {
  const act = useActOnce();
  const queries = useQueryClient();
  const { who } = useSession();
  const isFirst = who.open;
  // A key cannot outlive the key that creates it. People stay after their session has ended.
  const ownEndMs = who.credential === "sso" ? undefined : msOf(who.expiresAt);
  const custom = useLive(AuthService.method.listRoles, {}, { everyMs: false }).data?.roles ?? [];
  // Only an admin of the whole server can choose, and only without having selected another namespace.
  const mayChoose = who.serverAdmin && who.namespace === "default" && !isFirst;
  const listed = useLive(NamespaceService.method.listNamespaces, mayChoose ? {} : skipToken, { everyMs: false });
  const namespaces = listed.data?.namespaces.map((one) => ({ value: one.name, label: one.name })) ?? [];
  const [chosen, setNamespace] = useState(who.namespace);
  const namespace = chosen === who.namespace ? "" : chosen;
  const [name, setName] = useState("");
  const [role, setRole] = useState(isFirst ? "admin" : "worker");
  const [queueScope, setQueueScope] = useState(who.queueScope);
  const [days, setDays] = useState("");
  const [key, setKey] = useState("");
  const roles = [
    ...builtIn.filter(({ value }) => value !== "admin" || who.role === "admin"),
    ...custom
      .filter((one) => !builtIn.some(({ value }) => value === one.name))
      .map((one) => ({ value: one.name, label: one.name })),
  ];
  const add = (expiresAt: string) =>
    call(
      AuthService.method.setApiKey,
      { name: name.trim(), role, namespace, queueScope: queueScope.trim(), expiresAt },
      corvo(
        ...["key", "create", name.trim() || "NAME", ...flag("role", role), ...flag("in-namespace", namespace)],
        ...[...flag("queues", queueScope.trim()), ...flag("expires-at", expiresAt)],
      ),
    );
  // Another press after a lost response must send the same request, or it would create a second key.
  const firstPressMs = useRef<number>(undefined);
  const expiry = (): string => {
    const endMs = days === "" ? ownEndMs : (firstPressMs.current ?? serverNow()) + Number(days) * dayMs;
    return endMs === undefined ? "" : new Date(endMs).toISOString();
  };
  const create = async (): Promise<boolean> => {
    firstPressMs.current ??= serverNow();
    let text = "";
    const isCreated = await act(add(expiry()), {
      done: ({ apiKey }) => {
        text = apiKey;
        return `Created ${name.trim()}`;
      },
    });
    if (!isFirst || !isCreated) {
      setKey(text);
      return false;
    }
    showFirstKey({ name: name.trim(), text });
    handOverToFirstKey();
    // If this fails, the page asks for the key.
    await signIn(text).catch(() => {});
    void queries.invalidateQueries();
    return true;
  };
  if (key !== "") return <NewKeyDialog name={name} text={key} onClose={onClose} />;
  return (
    <Dialog
      title="Create key"
      action="Create key"
      blocked={name.trim() === "" ? "Enter a name first" : undefined}
      call={add(expiry())}
      onAct={create}
      onClose={onClose}
    >
      <TextField label="Name (shown in the audit log)" value={name} onText={setName} maxLength={255} />
      {isFirst ? (
        <p>
          The first key has the admin role, never expires and turns on authentication. You will be signed in with it.
          After that, every request needs an API key, including requests from workers that are already running.
        </p>
      ) : (
        <>
          <Select label="Role" value={role} choices={roles} onChoose={setRole} />
          {namespaces.length > 1 && (
            <Select label="Namespace" value={chosen} choices={namespaces} onChoose={setNamespace} />
          )}
          <TextField
            label="Allowed queues (for example emails.*,reports)"
            placeholder="All queues"
            value={queueScope}
            onText={setQueueScope}
          />
          <Select label="Expires" value={days} choices={lifetimesUntil(ownEndMs)} onChoose={setDays} />
        </>
      )}
    </Dialog>
  );
}
