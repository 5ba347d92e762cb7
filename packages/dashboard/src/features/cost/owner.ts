// Works out whether a budget belongs to a namespace or to the whole server.
import { flag } from "../../api/shell.js";

/**
 * Returns how a request and a command name a budget's owner, which is empty for the whole server. `own` is the page's
 * namespace. There are no flags for another namespace, because the page's commands already select one.
 */
export function selectOwner(owner: string, own: string) {
  const fields = { namespace: owner === own ? "" : owner, allNamespaces: owner === "" };
  return { fields, flags: fields.namespace === "" ? flag("all-namespaces", fields.allNamespaces) : undefined };
}
