export function findOverruns(files: [path: string, text: string][], limits: Record<string, object>): string[];
export function lintBudgets(): void;
