export function npmTool(name: string, version: string): string;
