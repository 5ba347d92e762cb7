import { readFileSync } from "node:fs";
import { expect, it } from "vitest";

const tokens = new Map<string, readonly [light: string, dark: string]>();
for (const [, name, light, dark] of readFileSync(new URL("tokens.css", import.meta.url), "utf8").matchAll(
  /--([\w-]+): light-dark\((#[0-9a-f]{6}), (#[0-9a-f]{6})\)/g,
))
  tokens.set(name, [light, dark]);

function luminance(colour: string): number {
  const [red, green, blue] = [1, 3, 5].map((at) => {
    const part = Number.parseInt(colour.slice(at, at + 2), 16) / 255;
    return part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4;
  });
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
}

/** As WCAG 2 defines it: 1 to 21. */
function contrast(a: string, b: string): number {
  const [darker, lighter] = [luminance(a), luminance(b)].sort((x, y) => x - y);
  return (lighter + 0.05) / (darker + 0.05);
}

const states = "pending blocked scheduled active held retrying completed dead cancelled".split(" ");
const surfaces = ["canvas", "surface", "raised"];
const texts = ["text", "muted", "faint", ...states];
const lines = ["border", "accent", ...states.map((state) => `${state}-solid`)];

/** Pairs of colours that have less contrast than they need. */
function tooClose(fronts: readonly string[], backs: (front: string) => readonly string[], wanted: number): string[] {
  return fronts.flatMap((front) =>
    backs(front).flatMap((back) =>
      ["light", "dark"].flatMap((theme, i) => {
        const found = contrast(tokens.get(front)![i], tokens.get(back)![i]);
        return found < wanted ? [`${front} on ${back}, ${theme}: ${found.toFixed(2)}`] : [];
      }),
    ),
  );
}

it("texts have a contrast of 4.5 on every surface, and on the tint of their state", () => {
  const backs = (front: string) => [...surfaces, ...(states.includes(front) ? [`${front}-tint`] : [])];
  expect(tooClose(texts, backs, 4.5)).toEqual([]);
});

it("lines, dots and bars have a contrast of 3", () => {
  expect(tooClose(lines, () => surfaces, 3)).toEqual([]);
});
