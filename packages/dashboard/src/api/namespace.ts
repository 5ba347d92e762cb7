const stored = "namespace";
const linked = new URLSearchParams(location.search).get("ns");
if (linked !== null) sessionStorage.setItem(stored, linked);

/** The namespace that an admin looks into in this tab. Empty: that of the credential. */
export const chosenNamespace = sessionStorage.getItem(stored) ?? "";

/** Opens the overview of a namespace. Empty: that of the credential. Everything is loaded again, so that nothing is mixed. */
export function enterNamespace(name: string): void {
  if (name === "") sessionStorage.removeItem(stored);
  else sessionStorage.setItem(stored, name);
  location.assign(document.baseURI);
}

export function namespaceHeaders(name: string): Record<string, string> {
  return name === "" ? {} : { "X-Corvo-Namespace": name };
}
