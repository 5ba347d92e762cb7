// The page that lists and manages API keys.
import { type ApiKey, AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { useNow } from "../../api/server-status.js";
import { useSession } from "../../api/session.js";
import { corvo, flag } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { Age, StateMark } from "../../components/data.js";
import { DestroyDialog } from "../../components/dialog.js";
import { Menu, type MenuItem } from "../../components/menu.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { useQueryParameter } from "../../router/location.js";
import { clock, msOf } from "../../words/time.js";
import { AssignDialog } from "./assign-dialog.js";
import { KeyDialog } from "./key-dialog.js";
import { SqsDialog } from "./sqs-dialog.js";
import { AccessTabs } from "./tabs.js";

const { listApiKeys, setApiKey, deleteApiKey, assignRole, unassignRole, issueSqsCredentials } = AuthService.method;
const revoke = ({ keyHash }: ApiKey) =>
  call(deleteApiKey, { keyHash }, corvo("key", "revoke", keyHash, ...flag("y", true)));
/** Two keys can have the same name, so each is shown with the start of its hash. */
const shortHash = ({ keyHash }: ApiKey): string => keyHash.slice(0, 8);
const rolesOf = ({ role, roles }: ApiKey): string => [role, ...roles].join(", ");

export default function KeysPage() {
  const keys = useLive(listApiKeys, {}, { everyMs: 30_000 });
  const { who } = useSession();
  // In the address, so that the banner of an open server can lead here.
  const [adds, setAdds] = useQueryParameter("new");
  const [toDelete, setToDelete] = useState<ApiKey>();
  const [toAssign, setToAssign] = useState<ApiKey>();
  const [forSqs, setForSqs] = useState<ApiKey>();
  const act = useAct();
  return (
    <>
      <PageHead
        title="Access"
        call={call(listApiKeys, {}, corvo("key", "list"))}
        summary={
          who.open ? (
            <b>Authentication is off. Create an API key to turn it on.</b>
          ) : (
            <b>Authentication is on. Clients must send credentials with every request.</b>
          )
        }
      >
        <ActionButton method={setApiKey} kind="main" icon="plus" onClick={() => setAdds("key", true)}>
          Create key
        </ActionButton>
      </PageHead>
      <AccessTabs />
      <Loaded query={keys}>
        {({ keys: rows }) =>
          rows.length === 0 ? (
            <Empty title="No API keys yet" command="corvo key create ada --role admin">
              The first key must have the admin role.
            </Empty>
          ) : (
            <DataTable
              label="Keys"
              layout="t-keys"
              rows={rows}
              idOf={({ keyHash }) => keyHash}
              columns={[
                ...columns,
                {
                  title: "Actions",
                  quiet: true,
                  className: "row-more",
                  cell: (key) => (
                    <Actions
                      apiKey={key}
                      onAssign={() => setToAssign(key)}
                      onSqs={() => setForSqs(key)}
                      onDelete={() => setToDelete(key)}
                    />
                  ),
                },
              ]}
            />
          )
        }
      </Loaded>
      {adds === "key" && <KeyDialog onClose={() => setAdds("", true)} />}
      {toAssign && (
        <AssignDialog
          apiKey={toAssign}
          title={`Assign a role to ${toAssign.name} (${shortHash(toAssign)})`}
          onClose={() => setToAssign(undefined)}
        />
      )}
      {forSqs && <SqsDialog apiKey={forSqs} onClose={() => setForSqs(undefined)} />}
      {toDelete && (
        <DestroyDialog
          name={toDelete.name}
          title={`Delete the key ${toDelete.name}`}
          action="Delete key"
          onClose={() => setToDelete(undefined)}
          call={revoke(toDelete)}
          onAct={() => act(revoke(toDelete), { done: `Deleted ${toDelete.name}` })}
        >
          <p>
            Applications that use the key <code>{shortHash(toDelete)}</code> ({rolesOf(toDelete)}, in the namespace{" "}
            {toDelete.namespace}) lose access immediately.
            {toDelete.callerId === who.callerId && " You are signed in with this key, so you will be signed out."}
          </p>
        </DestroyDialog>
      )}
    </>
  );
}

const columns: Column<ApiKey>[] = [
  { title: "Name", phone: 1, cell: (key) => <Name apiKey={key} /> },
  { title: "Roles", phone: 3, cell: (key) => <span title={rolesOf(key)}>{rolesOf(key)}</span> },
  { title: "Queues", phone: 2, cell: ({ queueScope }) => queueScope || <span className="faint">all</span> },
  { title: "Namespace", className: "muted", cell: ({ namespace }) => namespace || "default" },
  { title: "Status", cell: (key) => <Status apiKey={key} /> },
  { title: "Last used", number: true, phone: 4, cell: ({ lastUsedAt }) => <Age since={msOf(lastUsedAt)} /> },
  {
    title: "Created",
    number: true,
    low: true,
    className: "muted",
    cell: ({ createdAt }) => <Age since={msOf(createdAt)} />,
  },
];

function Name({ apiKey }: { apiKey: ApiKey }) {
  const isOwn = useSession().who.callerId === apiKey.callerId;
  return (
    <>
      <b>{apiKey.name}</b> <span className="muted mono">{shortHash(apiKey)}</span>
      {isOwn && <span className="muted"> (you)</span>}
    </>
  );
}

function Status({ apiKey: { enabled, expiresAt } }: { apiKey: ApiKey }) {
  const now = useNow();
  const end = msOf(expiresAt);
  if (!enabled) return <StateMark state="cancelled" word="disabled" />;
  if (end !== undefined && end < now) return <StateMark state="cancelled" word="expired" />;
  return end === undefined ? (
    <span className="muted">active</span>
  ) : (
    <span className="muted">expires {clock(end, now)}</span>
  );
}

interface ActionsProps {
  apiKey: ApiKey;
  onAssign(): void;
  onSqs(): void;
  onDelete(): void;
}

function Actions({ apiKey, onAssign, onSqs, onDelete }: ActionsProps) {
  const act = useAct();
  const { keyHash, name } = apiKey;
  const removal = (role: string): MenuItem => {
    const remove = call(unassignRole, { keyHash, role }, corvo("key", "unassign", keyHash, role));
    const undo = () => void act(call(assignRole, { keyHash, role }), { done: `Assigned ${role} to ${name}` });
    return {
      label: `Remove the role ${role}`,
      icon: "close",
      call: remove,
      act: () => void act(remove, { done: `Removed ${role} from ${name}`, undo }),
    };
  };
  const items: MenuItem[] = [
    { label: "Assign a role", icon: "plus", method: assignRole, act: onAssign },
    ...apiKey.roles.map(removal),
    { label: "SQS credentials", icon: "lock", method: issueSqsCredentials, act: onSqs },
    { label: "Delete", icon: "trash", call: revoke(apiKey), hint: shortHash(apiKey), act: onDelete },
  ];
  return <Menu kind="quiet" icon="more" label={`Actions for ${apiKey.name}`} items={items} />;
}
