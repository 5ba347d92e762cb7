/** The namespace in the address of the page. Empty: none. */
export const namespaceInAddress = (): string => new URLSearchParams(location.search).get("ns") ?? "";

/**
 * The namespace that an admin looks into. Empty: that of the credential. Only the address says it, so that an address means the same in
 * every tab.
 */
export const chosenNamespace = namespaceInAddress();

/** Opens the overview of a namespace. Empty: that of the credential. Everything is loaded again, so that nothing is mixed. */
export function enterNamespace(name: string): void {
  location.assign(name === "" ? document.baseURI : `${document.baseURI}?ns=${encodeURIComponent(name)}`);
}

export function namespaceHeaders(name: string): Record<string, string> {
  return name === "" ? {} : { "X-Corvo-Namespace": name };
}
