/** Path of the browser. Debian's package is installed where there is none. */
export function findBrowser(): string;
export function launchOptions(): { executablePath: string; args: string[] };
