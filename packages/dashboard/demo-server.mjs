// A server with sample data and busy workers, and a browser, for the programs beside this one.
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";
import { launchOptions } from "../../tools/browser.mjs";

export const root = fileURLToPath(new URL("../..", import.meta.url));

/** Calls `use` with the address of the server and a browser. Both end afterwards. */
export async function withDemo(use, { seed = true } = {}) {
  const server = spawn(
    `${root}bin/corvo`,
    ["dev", ...(seed ? ["--seed"] : []), "-o", "json", "--bind", "127.0.0.1:0"],
    {
      stdio: ["ignore", "pipe", "inherit"],
    },
  );
  try {
    let url;
    for await (const line of createInterface({ input: server.stdout })) {
      url = JSON.parse(line).url;
      break;
    }
    if (url === undefined) throw new Error("the server has not started");
    const browser = await chromium.launch(launchOptions());
    try {
      await use(url, browser);
    } finally {
      await browser.close();
    }
  } finally {
    server.kill();
  }
}
