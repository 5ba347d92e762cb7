// Ties the tables of a migration guide to cases that run the other product and Corvo side by side.
//
// A case names the rows that it checks, by the start of their first cell. Every row of a table with a column for each
// product needs a case, and that case's source must use each call and option that the row shows. The case gets a new
// Corvo server whose clock stands still, and a key with the role `app` and the permissions that its rows name.
// In Python and Go, a case starts with comments of the form `Row: FIRST CELL` or `Row: none`, and has a function whose
// name starts with "check".
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { systemClock } from "@corvo/protocol";
import { expect, onTestFinished, type TestContext, test } from "vitest";
import { withVirtualClock } from "../../../server/src/app/run-server.js";
import { cleanUps } from "../../../server/test/clean-up.js";
import { serve } from "../../../server/test/harness.js";
import { redisServer } from "../../deploy/programs.js";
import { serveRedis } from "../../deploy/redis.js";
import { adminPassword, createAppKey, withAuthentication } from "../keys.js";
import { readPage } from "../pages.js";

export interface Servers {
  redisPort: number;
  url: string;
  apiKey: string;
  /** A case uses this only to move the clock. */
  adminPassword: string;
}

export class Guide {
  private readonly text: string;
  private readonly rows: string[];
  private readonly cases: { rows: string[]; source: string }[] = [];
  private redisPort?: Promise<number>;

  constructor(product: string) {
    this.text = readPage(`docs/migration/${product.toLowerCase()}.md`).text;
    const tables = this.text.match(/^(\|.*\n)+/gm)!.map((table) => table.trim().split("\n"));
    this.rows = tables
      .filter(([header]) => header.includes(`| ${product} | Corvo |`))
      .flatMap((lines) => lines.slice(2));
    test("each row of the guide has a case that uses the calls and options which it shows", () => {
      expect(this.rows).not.toEqual([]);
      expect(this.rows.flatMap((row) => this.gapsOf(row))).toEqual([]);
    });
  }

  private gapsOf(row: string): string[] {
    const source = this.cases.flatMap(({ rows, source }) => (rows.includes(row) ? [source] : [])).join("\n");
    if (source === "") return [`No case checks ${row}`];
    // From `queue.add(name, data)`, this takes `add`.
    const names = [...row.matchAll(/`(.+?)`/g)]
      .filter(([, code]) => !/^\w+:\w+$/.test(code))
      .flatMap(([, code]) => /[a-z][\w-]*\b(?!\.\w)/i.exec(code) ?? []);
    return names
      .filter((name) => !new RegExp(`\\b${name}\\b`).test(source))
      .map((name) => `No case uses ${name} of ${row}`);
  }

  /** Returns the code block that contains this text, so that a case can run the guide's own code. */
  code(part: string): string {
    const blocks = [...this.text.matchAll(/^```.+\n([\s\S]*?)^```$/gm)].filter(([, code]) => code.includes(part));
    expect(blocks, `code blocks with ${part}`).toHaveLength(1);
    return blocks[0][1];
  }

  check(name: string, firstCells: string[], source: string, run: (servers: Servers) => Promise<void>): void {
    const found = firstCells.map((cell) => this.rows.filter((row) => row.startsWith(`| ${cell}`)));
    const rows = found.flat();
    this.cases.push({ rows, source });
    test(name, async (context: TestContext) => {
      for (const [index, cell] of firstCells.entries())
        expect(found[index], `rows that start with ${cell}`).toHaveLength(1);
      const program = await redisServer(context);
      const redisPort = await (this.redisPort ??= serveRedis(program));
      const flags = { ...withAuthentication, "read-view": String(/search/i.test(source)) };
      const { url, stop } = await serve(flags, undefined, { clock: systemClock, configure: withVirtualClock });
      onTestFinished(stop);
      await run({ redisPort, url, adminPassword, apiKey: await createAppKey(url, rows.join("\n")) });
    });
  }

  /**
   * Adds the cases of a program in another language. The program starts once. For each line of JSON with a case's
   * `name` and its servers, it prints the case's error as a JSON string, which is empty after a success.
   */
  checkProgram(source: string, prepare: () => Promise<Program>): void {
    let started: Promise<(request: object) => Promise<string>> | undefined;
    for (const part of source.split(/\n\n(?=(?:#|\/\/) Row: )/).slice(1)) {
      const comment = /^(?:#|\/\/) Row: (.*)$/gm;
      const firstCells = [...part.matchAll(comment)].map(([, cell]) => cell).filter((cell) => cell !== "none");
      const name = /^(?:def check_|func \(c \*Case\) Check)(\w+)/m.exec(part)![1];
      this.check(name, firstCells, part.replaceAll(comment, ""), async (servers) => {
        const ask = await (started ??= prepare().then(start));
        const error = await ask({ name, ...servers });
        if (error !== "") throw new Error(error);
      });
    }
  }
}

interface Program {
  command: string[];
  env?: NodeJS.ProcessEnv;
}

function start({ command: [program, ...args], env }: Program): (request: object) => Promise<string> {
  const child = spawn(program, args, { env, detached: true });
  cleanUps.push(() => {
    try {
      process.kill(-child.pid!, "SIGKILL");
    } catch {
      // The program and its workers have already exited.
    }
  });
  let log = "";
  child.stderr.on("data", (chunk) => (log += chunk));
  child.stdin.on("error", () => {}); // The missing response reports that the program has exited.
  const responses = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async (request) => {
    log = "";
    child.stdin.write(`${JSON.stringify(request)}\n`);
    const { value = '"The program has exited."' } = await responses.next();
    return value === '""' ? "" : `${JSON.parse(value)}\n${log.slice(-2000)}`;
  };
}
