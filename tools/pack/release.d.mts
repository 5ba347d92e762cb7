export function prepareRelease(folder: string, commit: string): Promise<void>;
export function packOperatorFiles(folder: string): Promise<void>;
export function dockerfileForPackages(): string;
export function releaseNotes(changelog?: string): string;
export function checksumsOf(folder: string): string;
export function emptyReleaseFolder(folder: string): void;
