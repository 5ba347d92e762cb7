/** The name of a namespace: 1 to 63 lower-case letters, digits and `-`, which is neither first nor last. */
export const namespacePattern = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
