// The page that lists and manages roles.
import { AuthService, type Role } from "@corvo/gen/corvo/v1/auth_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { serverAdmin } from "../../api/session.js";
import { corvo } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { ActionButton } from "../../components/button.js";
import { Dialog } from "../../components/dialog.js";
import { Menu } from "../../components/menu.js";
import { PageHead } from "../../components/page-head.js";
import { Empty, Loaded } from "../../components/panel-state.js";
import { type Column, DataTable } from "../../components/table.js";
import { useLive } from "../../live/use-live.js";
import { grantText } from "../../words/permissions.js";
import { RoleDialog } from "./role-dialog.js";
import { AccessTabs } from "./tabs.js";

const { listRoles, setRole, deleteRole } = AuthService.method;
const remove = (name: string) => call(deleteRole, { name }, corvo("role", "delete", name));

export default function RolesPage() {
  const roles = useLive(listRoles, {}, { everyMs: 30_000 });
  const [edited, setEdited] = useState<Role | "new">();
  const [toDelete, setToDelete] = useState<string>();
  const act = useAct();
  const actions: Column<Role> = {
    title: "Actions",
    quiet: true,
    className: "row-more",
    cell: (role) => (
      <Menu
        kind="quiet"
        icon="more"
        label={`Actions for ${role.name}`}
        items={[
          { label: "Edit", icon: "edit" as const, method: setRole, act: () => setEdited(role) },
          { label: "Delete", icon: "trash" as const, call: remove(role.name), act: () => setToDelete(role.name) },
        ].map((item) => ({ ...item, needs: role.locked ? serverAdmin : undefined }))}
      />
    ),
  };
  return (
    <>
      <PageHead
        title="Access"
        summary="A role defines what an API key is allowed to do. The built-in roles are readonly, worker, app, on-call, operator and admin."
        call={call(listRoles, {}, corvo("role", "list"))}
      >
        <ActionButton method={setRole} icon="plus" onClick={() => setEdited("new")}>
          Create role
        </ActionButton>
      </PageHead>
      <AccessTabs />
      <Loaded query={roles}>
        {({ roles: rows }) =>
          rows.length === 0 ? (
            <Empty title="No custom roles yet" command="corvo role set triage --allow jobs:read+retry+cancel">
              Create a custom role if the built-in roles allow too much or too little.
            </Empty>
          ) : (
            <DataTable
              label="Roles"
              layout="t-roles"
              columns={[...columns, actions]}
              rows={rows}
              idOf={({ name }) => name}
            />
          )
        }
      </Loaded>
      {edited && <RoleDialog role={edited === "new" ? undefined : edited} onClose={() => setEdited(undefined)} />}
      {toDelete !== undefined && (
        <Dialog
          title={`Delete ${toDelete}`}
          action="Delete role"
          danger
          call={remove(toDelete)}
          onClose={() => setToDelete(undefined)}
          onAct={() => act(remove(toDelete), { done: `Deleted ${toDelete}` })}
        >
          <p>API keys with this role lose the permissions that it grants.</p>
        </Dialog>
      )}
    </>
  );
}

const columns: Column<Role>[] = [
  { title: "Role", phone: 1, cell: ({ name }) => <b>{name}</b> },
  {
    title: "Permissions",
    phone: 2,
    className: "muted",
    cell: ({ permissions, hideData }) => {
      const text = (hideData ? "(hides data) " : "") + permissions.map(grantText).join(", ");
      return <span title={text}>{text}</span>;
    },
  },
];
