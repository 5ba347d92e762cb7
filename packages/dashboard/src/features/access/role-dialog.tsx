// The dialog for a custom role and its permissions.
import type { MessageInitShape } from "@bufbuild/protobuf";
import { AuthService, type PermissionSchema, type Role } from "@corvo/gen/corvo/v1/auth_pb.js";
import { useMemo, useState } from "react";
import { call } from "../../api/call.js";
import { useSession } from "../../api/session.js";
import { corvo, flag } from "../../api/shell.js";
import { useAdd } from "../../components/add.js";
import { Dialog } from "../../components/dialog.js";
import { useEdit } from "../../components/edit.js";
import { TextField } from "../../components/form.js";
import { grantsOf, grantText, mayGrant, permissionsOf, resourcesOf } from "../../words/permissions.js";
import { typedName } from "../../words/typed.js";

const nameRule = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;

/** Creates a role, or changes what it may do. */
export function RoleDialog({ role, onClose }: { role?: Role; onClose(): void }) {
  const edit = useEdit();
  const { capabilities, serverAdmin } = useSession().who;
  const resources = useMemo(() => resourcesOf(capabilities.map(({ permission }) => permission)), [capabilities]);
  const [typed, setName] = useState(role?.name ?? "");
  const [granted, setGranted] = useState<ReadonlySet<string>>(() => grantsOf(role?.permissions ?? [], resources));
  const [hideData, setHideData] = useState(role?.hideData ?? false);
  const name = typedName(typed, role?.name);
  const permissions = permissionsOf(granted, resources);
  const toggle = (grant: string): void => {
    const next = new Set(granted);
    if (!next.delete(grant)) next.add(grant);
    setGranted(next);
  };
  const { add, isTaken } = useAdd(name);
  const shapeError =
    name === "" || nameRule.test(name)
      ? undefined
      : "Use up to 64 letters, digits, dots, dashes or underscores, starting with a letter or digit";
  const fault = isTaken ? "A role with this name already exists" : shapeError;
  // An admin in another namespace cannot call all methods there, but may grant them.
  const rejected = serverAdmin
    ? []
    : capabilities.filter(({ allowed }) => !allowed).map(({ permission }) => permission);
  const tooMuch = [...granted].find((grant) => !mayGrant(grant, rejected));
  const grantError =
    permissions.length === 0
      ? "Select at least one permission"
      : tooMuch && `You cannot grant ${tooMuch}, because you do not have that permission`;
  const set = setRole(name, permissions, hideData || role?.hideData ? hideData : undefined, role !== undefined);
  return (
    <Dialog
      title={role ? `Edit ${role.name}` : "Create role"}
      action={role ? "Save role" : "Create role"}
      blocked={name === "" ? "Enter a name first" : (fault ?? grantError)}
      call={set}
      onAct={() => (role ? edit(role, set, { done: `Saved ${name}` }) : add(set, { done: `Created ${name}` }))}
      onClose={onClose}
    >
      {!role && <TextField label="Name" value={typed} onText={setName} fault={fault} spellCheck={false} />}
      <label className="row">
        <input type="checkbox" className="check" checked={hideData} onChange={() => setHideData(!hideData)} />
        Hide payloads, results and other job data
      </label>
      <div className="grants">
        {resources.map(({ name: resource, actions }) => (
          <fieldset key={resource}>
            <legend>{resource}</legend>
            <div>
              {actions.map((action) => {
                const grant = `${resource}:${action}`;
                // Who may write may do everything but read.
                const implied = action !== "write" && action !== "read" && granted.has(`${resource}:write`);
                const isBeyond = !granted.has(grant) && !mayGrant(grant, rejected);
                return (
                  <label
                    key={action}
                    className={implied || isBeyond ? "faint" : undefined}
                    title={isBeyond ? "You can only grant permissions that you have yourself" : undefined}
                  >
                    <input
                      type="checkbox"
                      className="check"
                      checked={implied || granted.has(grant)}
                      disabled={implied || isBeyond}
                      onChange={() => toggle(grant)}
                    />
                    {action === "write" ? "all changes" : action}
                  </label>
                );
              })}
            </div>
          </fieldset>
        ))}
      </div>
    </Dialog>
  );
}

type Permissions = readonly MessageInitShape<typeof PermissionSchema>[];

const setRole = (name: string, permissions: Permissions, hideData: boolean | undefined, exists: boolean) =>
  call(
    AuthService.method.setRole,
    { name, permissions: [...permissions], hideData },
    corvo(
      "role",
      "set",
      name || "NAME",
      ...permissions.flatMap((one) => flag("allow", grantText(one))),
      ...flag("hide-data", hideData?.toString()),
      ...flag("reset", exists),
    ),
  );
