export function prepareNode20(): Promise<string>;
