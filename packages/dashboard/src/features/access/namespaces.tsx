import { type Namespace, NamespaceService } from "@corvo/gen/corvo/v1/namespace_pb.js";
import { useState } from "react";
import { useAct } from "../../api/act.js";
import { call } from "../../api/call.js";
import { enterNamespace } from "../../api/namespace.js";
import { serverAdmin, useSession } from "../../api/session.js";
import { ActionButton } from "../../components/button.js";
import { Age } from "../../components/data.js";
import { DestroyDialog, Dialog } from "../../components/dialog.js";
import { TextField } from "../../components/form.js";
import { Menu } from "../../components/menu.js";
import { PageHead } from "../../components/page-head.js";
import { Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { bytes } from "../../words/numbers.js";
import { corvo } from "../../words/shell.js";
import { msOf } from "../../words/time.js";
import { AccessTabs } from "./tabs.js";

const { listNamespaces, createNamespace, deleteNamespace } = NamespaceService.method;
const add = (name: string) => call(createNamespace, { name }, corvo("namespaces", "create", name || "NAME"));
const remove = (name: string) => call(deleteNamespace, { name }, corvo("namespaces", "delete", name));
const nameRule = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

export default function NamespacesPage() {
  const namespaces = useLive(listNamespaces, {}, { everyMs: 10_000 });
  const [adds, setAdds] = useState(false);
  const [doomed, setDoomed] = useState<string>();
  const { who } = useSession();
  const act = useAct();
  return (
    <>
      <PageHead
        title="Access"
        answer="Each namespace has its own queues, jobs and keys."
        call={call(listNamespaces, {}, corvo("namespaces", "list"))}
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
            layout="t-namespaces"
            rows={rows}
            idOf={({ name }) => name}
            columns={[
              ...columns,
              {
                title: "Actions",
                quiet: true,
                className: "row-more",
                cell: ({ name }) => (
                  <Menu
                    kind="quiet"
                    icon="more"
                    label={`More for ${name}`}
                    items={[
                      {
                        label: "Look into it",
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
                              act: () => setDoomed(name),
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
      {doomed !== undefined && (
        <DestroyDialog
          name={doomed}
          title={`Delete ${doomed}`}
          action="Delete namespace"
          onClose={() => setDoomed(undefined)}
          call={remove(doomed)}
          onAct={() => act(remove(doomed), { done: `${doomed} is deleted` })}
        >
          <p>
            This deletes only its entry in this list and its rate limits.{" "}
            <b>Its queues, jobs and keys stay, and the keys go on working.</b>
          </p>
          <p>
            To remove them too, first choose “Look into it”, and delete its keys, schedules, webhooks and queues there.
          </p>
        </DestroyDialog>
      )}
    </>
  );
}

const columns: Column<Namespace>[] = [
  { title: "Namespace", phone: 1, cell: ({ name }) => <b>{name}</b> },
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
  const act = useAct();
  const [name, setName] = useState("");
  const fault = name === "" || nameRule.test(name) ? undefined : "Lower-case letters, digits and dashes";
  return (
    <Dialog
      title="Create namespace"
      action="Create"
      blocked={name === "" ? "Type a name first" : fault}
      call={add(name)}
      onAct={() => act(add(name), { done: `${name} is created` })}
      onClose={onClose}
    >
      <TextField label="Name" value={name} onText={setName} fault={fault} />
    </Dialog>
  );
}
