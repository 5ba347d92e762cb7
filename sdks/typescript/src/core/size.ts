// Reads and writes the sizes that people type into the CLI and the dashboard, such as `10GB` or `512MiB`.
const unitBytes = { TiB: 2 ** 40, TB: 1e12, GiB: 2 ** 30, GB: 1e9, MiB: 2 ** 20, MB: 1e6, KiB: 1024, KB: 1000, B: 1 };

/** Returns a size in bytes, or undefined for invalid text. Every size but 0 needs a unit, whose case does not matter. */
export function parseSize(text: string): number | undefined {
  if (text === "0") return 0;
  const [, number, unit = ""] = /^(\d+(?:\.\d+)?) ?([a-z]+)$/i.exec(text) ?? [];
  const found = Object.entries(unitBytes).find(([name]) => name.toLowerCase() === unit.toLowerCase());
  const bytes = found && Math.ceil(Number(number) * found[1]);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Writes a size without rounding, in the largest unit that divides it, so that `parseSize` reads it back. */
export function sizeText(bytes: number): string {
  const [unit, size] = Object.entries(unitBytes).find(([, size]) => bytes >= size && bytes % size === 0) ?? ["B", 1];
  return `${bytes / size}${unit}`;
}
