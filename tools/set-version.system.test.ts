import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

const { withVersion } = await import(new URL("set-version.mjs", import.meta.url).href);
const { version } = JSON.parse(readFileSync("package.json", "utf8"));

test("all files have the same version", () => {
  expect([...withVersion(version).keys()]).toEqual([]);
});

test("another version reaches packages for each registry, the server and the Helm chart", () => {
  const texts = withVersion("9.8.7");
  expect([...texts.keys()]).toEqual(
    expect.arrayContaining([
      "package-lock.json",
      "sdks/typescript/package.json",
      "sdks/typescript/src/transport/transport-options.ts",
      "sdks/go/go.mod",
      "sdks/go/internal/transport/transport.go",
      "sdks/python/src/corvo/_transport/connection.py",
      "packages/protocol/src/formats.ts",
      "server/src/util/version.ts",
      "deploy/helm/corvo/Chart.yaml",
    ]),
  );
  for (const [file, text] of texts) {
    const old = text
      .split("\n")
      .filter((line: string) => line.includes(version) && /corvo|^ {2}"version"|ersion: /i.test(line));
    expect(old, file).toEqual([]);
  }
});
