// Gives the documentation's examples the API key that we recommend for production, so that an example cannot work only
// because a development server treats everyone as an admin.
import { randomUUID } from "node:crypto";
import { connect } from "../../sdks/typescript/src/index.js";

export const adminPassword = "the-password-of-the-documentation";

/** The server flags that turn authentication on. */
export const withAuthentication = { "admin-password": adminPassword };

/** Finds the permissions in phrases such as "the permission `a:b`" and "the permissions `a:b` and `c:d`". */
export function namedPermissions(text: string): string[] {
  const phrases = text.match(/\bpermissions?(?:(?:,|\s+and)?\s+`[a-z-]+:[a-z]+`)+/g) ?? [];
  return [...new Set(phrases.flatMap((phrase) => phrase.match(/[a-z-]+:[a-z]+/g)!))];
}

/** Creates a key with the role `app`, and with the permissions and the namespace that `text` tells the reader to use. */
export async function createAppKey(url: string, text = ""): Promise<string> {
  const admin = connect({ url, apiKey: adminPassword });
  try {
    const namespace = /key from the namespace `(.+?)`/.exec(text)?.[1];
    const { key, keyHash } = await admin.access.createKey(`app-${randomUUID()}`, { role: "app", namespace });
    for (const permission of namedPermissions(text)) {
      const [resource, action] = permission.split(":");
      await admin.access.setRole(`${resource}-${action}`, [{ resource, actions: [action] }]);
      await admin.access.assignRole(keyHash, `${resource}-${action}`);
    }
    return key;
  } finally {
    admin.close();
  }
}

/**
 * Returns the shell commands that make everything after them use an application's key. The exception is the `corvo`
 * command, which stands for the operator unless it starts a worker.
 */
export async function signIn(url: string, text?: string): Promise<string> {
  return `CORVO_API_KEY=${await createAppKey(url, text)}
corvo() { if [ "$1" = run ]; then command corvo "$@"; else CORVO_API_KEY=${adminPassword} command corvo "$@"; fi; }
export -nf corvo
curl_flags=(-H "X-API-Key: $CORVO_API_KEY")
`;
}
