// The page that lists and manages namespaces.
import { type Namespace, NamespaceService } from "@corvo/gen/corvo/v1/namespace_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { enterNamespace } from "../../api/namespace.js";
import { serverAdmin, useSession } from "../../api/session.js";
import { corvo, flag } from "../../api/shell.js";
import { useAct, useActOnce } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { Age } from "../../components/data.js";
import { DestroyDialog, Dialog } from "../../components/dialog.js";
import { Select, TextField } from "../../components/form.js";
import { Menu } from "../../components/menu.js";
import { PageHead } from "../../components/page-head.js";
import { Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { usePolled } from "../../live/use-polled.js";
import { bytes } from "../../words/numbers.js";
import { msOf } from "../../words/time.js";
import { AccessTabs } from "./tabs.js";

const { listNamespaces, createNamespace, deleteNamespace } = NamespaceService.method;
const add = (name: string, shard: number | undefined) =>
  call(createNamespace, { name, shard }, corvo("namespace", "create", name || "NAME", ...flag("shard", shard)));
const remove = (name: string) => call(deleteNamespace, { name }, corvo("namespace", "delete", name));
const nameRule = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

export default function NamespacesPage() {
  const namespaces = useLive(listNamespaces, {}, { everyMs: 10_000 });
  const [adds, setAdds] = useState(false);
  const [toDelete, setToDelete] = useState<string>();
  const { who } = useSession();
  const act = useAct();
  const isSharded = namespaces.data?.namespaces.some(({ shard }) => shard !== undefined);
  return (
    <>
      <PageHead
        title="Access"
        summary="Each namespace has its own queues, jobs and keys."
        call={call(listNamespaces, {}, corvo("namespace", "list"))}
      >
        <ActionButton method={createNamespace} icon="plus" onClick={() => setAdds(true)}>
          Create namespace
        </ActionButton>
      </PageHead>
      <AccessTabs />
      <Loaded query={namespaces}>
        {({ namespaces: rows }) => (
          <DataTable
            label="Namespaces"
            layout={isSharded ? "t-namespaces-in-shards" : "t-namespaces"}
            rows={rows}
            idOf={({ name }) => name}
            columns={[
              nameColumn,
              ...(isSharded ? shardColumns : []),
              ...columns,
              {
                title: "Actions",
                quiet: true,
                className: "row-more",
                cell: ({ name }) => (
                  <Menu
                    kind="quiet"
                    icon="more"
                    label={`Actions for ${name}`}
                    items={[
                      {
                        label: "Switch to namespace",
                        icon: "layers",
                        needs: who.serverAdmin || name === who.namespace ? undefined : serverAdmin,
                        act: () => enterNamespace(name === "default" ? "" : name),
                      },
                      ...(name === "default"
                        ? []
                        : [
                            {
                              label: "Delete",
                              icon: "trash" as const,
                              call: remove(name),
                              act: () => setToDelete(name),
                            },
                          ]),
                    ]}
                  />
                ),
              },
            ]}
          />
        )}
      </Loaded>
      {adds && <CreateDialog onClose={() => setAdds(false)} />}
      {toDelete !== undefined && (
        <DestroyDialog
          name={toDelete}
          title={`Delete ${toDelete}`}
          action="Delete namespace"
          onClose={() => setToDelete(undefined)}
          call={remove(toDelete)}
          onAct={() => act(remove(toDelete), { done: `Deleted ${toDelete}` })}
        >
          <p>
            The namespace’s API keys, sessions, tokens, schedules and webhooks stop working, and its rate limits are
            deleted. <b>Its queues, jobs and all other data are kept.</b>
          </p>
          <p>
            To remove the data too, first choose “Switch to namespace”, and delete its schedules, webhooks and queues
            there. You cannot give this name to another tenant afterwards.
          </p>
        </DestroyDialog>
      )}
    </>
  );
}

const nameColumn: Column<Namespace> = { title: "Namespace", phone: 1, cell: ({ name }) => <b>{name}</b> };

const shardColumns: Column<Namespace>[] = [
  { title: "Shard", cell: ({ shard }) => shard ?? "–" },
  { title: "Leader", cell: ({ leaderId }) => leaderId || "none" },
];

const columns: Column<Namespace>[] = [
  { title: "Memory", phone: 3, number: true, cell: ({ memoryBytes }) => bytes(memoryBytes) },
  {
    title: "Created",
    phone: 4,
    number: true,
    className: "muted",
    // The default namespace was never created.
    cell: ({ createdAt }) => <Age since={msOf(createdAt) || undefined} />,
  },
];

function CreateDialog({ onClose }: { onClose(): void }) {
  const act = useActOnce();
  const [name, setName] = useState("");
  const [shard, setShard] = useState("");
  const shards = usePolled("cluster")?.groups ?? [];
  const choices = [
    { value: "", label: "The shard with the fewest namespaces" },
    ...shards.map((one) => ({ value: String(one.shard), label: `Shard ${one.shard}` })),
  ];
  const create = add(name, shard === "" ? undefined : Number(shard));
  const fault =
    name === "" || nameRule.test(name)
      ? undefined
      : "Use up to 63 lowercase letters, digits or dashes, with no dash at the start or end";
  return (
    <Dialog
      title="Create namespace"
      action="Create"
      blocked={name === "" ? "Enter a name first" : fault}
      call={create}
      onAct={() => act(create, { done: `Created ${name}` })}
      onClose={onClose}
    >
      <TextField label="Name" value={name} onText={setName} fault={fault} />
      {shards.length > 0 && (
        <Select label="Shard (cannot be changed later)" value={shard} choices={choices} onChoose={setShard} />
      )}
    </Dialog>
  );
}
