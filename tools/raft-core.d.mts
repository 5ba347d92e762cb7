export function coreToolchain(): string;
export function checkCoreReproduces(): void;
