// A server with sample data and busy workers, and a browser, for the programs beside this one.
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";

export const root = fileURLToPath(new URL("../..", import.meta.url));

/** Calls `use` with the address of the server and a browser. Both end afterwards. */
export async function withDemo(use) {
  const server = spawn(process.execPath, [`${root}bin/corvo`, "dev", "--seed", "--bind", "127.0.0.1:28099"], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  try {
    let url;
    for await (const line of createInterface({ input: server.stdout })) {
      url ??= /^server\s+(\S+)/.exec(line)?.[1];
      if (line.startsWith("pages")) break;
    }
    if (url === undefined) throw new Error("the server has not started");
    const executablePath = process.env.CORVO_TEST_BROWSER ?? "/usr/bin/chromium";
    const browser = await chromium.launch({ executablePath, args: ["--no-sandbox"] });
    try {
      await use(url, browser);
    } finally {
      await browser.close();
    }
  } finally {
    server.kill();
  }
}
