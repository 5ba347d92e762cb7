export function findGo(): string | undefined;
