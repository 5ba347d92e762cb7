// The dialog that gives an API key a custom role in addition to its own.
import { type ApiKey, AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { useState } from "react";
import { call } from "../../api/call.js";
import { corvo } from "../../api/shell.js";
import { useAct } from "../../components/act.js";
import { Dialog } from "../../components/dialog.js";
import { Select } from "../../components/form.js";
import { Loaded } from "../../components/panel-state.js";
import { useLive } from "../../live/use-live.js";
import { Link } from "../../router/link.js";
import { grantText } from "../../words/permissions.js";

const { listRoles, assignRole } = AuthService.method;

export function AssignDialog({ apiKey, title, onClose }: { apiKey: ApiKey; title: string; onClose(): void }) {
  const act = useAct();
  const listed = useLive(listRoles, {}, { everyMs: false });
  const [role, setRole] = useState("");
  const { keyHash } = apiKey;
  const offered = listed.data?.roles.filter(({ name }) => name !== apiKey.role && !apiKey.roles.includes(name)) ?? [];
  const choices = [{ value: "", label: "Choose a role" }, ...offered.map(({ name }) => ({ value: name, label: name }))];
  const chosen = offered.find(({ name }) => name === role);
  const assign = call(assignRole, { keyHash, role }, corvo("key", "assign", keyHash, role || "ROLE"));
  return (
    <Dialog
      title={title}
      action="Assign role"
      blocked={chosen ? undefined : "Choose a role first"}
      call={assign}
      onAct={() => act(assign, { done: `Assigned ${role} to ${apiKey.name}` })}
      onClose={onClose}
    >
      <Loaded query={listed}>
        {() =>
          offered.length === 0 ? (
            <p>
              There is no custom role that this key does not have yet.{" "}
              <Link className="link" to="roles">
                Create a role
              </Link>
            </p>
          ) : (
            <Select label="Custom role" value={role} choices={choices} onChoose={setRole} />
          )
        }
      </Loaded>
      {chosen && <p>The key keeps its other roles, and also gets {chosen.permissions.map(grantText).join(", ")}.</p>}
    </Dialog>
  );
}
