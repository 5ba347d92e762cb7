export function patchArguments(patch: { original: string; patched: string } | undefined): string[];
