/** The name of a namespace: 1 to 63 lower-case letters, digits and `-`, which is neither first nor last. */
export const namespacePattern = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

/**
 * The namespace in the full name of a queue, chain or schedule. Empty: `default`, to which also belong names such as `Mail::Send`
 * and `acme::`. The engine has the same rule for bytes (`qualifierEnd`).
 */
export function namespaceIn(fullName: string): string {
  const end = fullName.indexOf("::");
  if (end < 0 || end + 2 === fullName.length) return "";
  const namespace = fullName.slice(0, end);
  return namespacePattern.test(namespace) ? namespace : "";
}
