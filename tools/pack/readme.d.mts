export function packedReadme(path: string, repositoryUrl?: string): string;
