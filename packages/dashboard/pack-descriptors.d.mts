export function withPackedFile(code: string, runtime: string): string | undefined;
export function packFile(base64: string): string;
