import { expect, test } from "vitest";
import { documented } from "../test/cluster/nodes.js";
import { readPage } from "./pages.js";

test("the page about clusters shows the commands with which the cluster tests start their nodes", () => {
  const commands = documented.map((command) => command.replace("bin/corvo", "corvo")).join("\n");
  expect(readPage("docs/operations/clusters.md").text).toContain(`\`\`\`sh skip\n${commands}\n\`\`\``);
});
