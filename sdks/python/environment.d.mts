export const here: string;
export const folder: string;
export const wheels: string;
export function prepare(): Promise<string>;
export function environment(): NodeJS.ProcessEnv;
export const bytecodeCache: Record<string, string>;
export function oldestDependencies(): [name: string, version: string][];
