// Logs from several jobs at once through the real pino and winston, each with a file as its usual destination.
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { npmTool } from "../../../../tools/npm-tool.mjs";
import { scopes } from "../core/job-scope.js";
import { captureWinston, jobLogStream } from "./loggers.js";

const load = (name, version) => createRequire(npmTool(name, version))(name);
const winston = load("winston", "3.19.0");
const pino = load("pino", "10.4.0");

function logFile() {
  const folder = mkdtempSync(join(tmpdir(), "corvo-logs-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return join(folder, "app.log");
}

/** Runs a handler, and returns the list that receives its job's log. */
async function inJob(handler) {
  const lines = [];
  const log = (step, level, message, fields) => lines.push({ step, level, message, fields });
  await scopes.run({ delivery: { openOutput: () => ({ log }) }, step: "import" }, handler);
  return lines;
}

/** Logs more than a file's buffer holds, from two jobs by turns. */
function flood(log) {
  const job = (customer) =>
    inJob(async () => {
      for (let round = 0; round < 10; round++) {
        for (let line = 0; line < 50; line++) log(customer, "x".repeat(2000));
        await nextTurn();
      }
    });
  return Promise.all([job("acme"), job("globex")]);
}

const customersOf = (lines) => lines.map(({ fields }) => fields.customer);
const eachItsOwn = [Array(500).fill("acme"), Array(500).fill("globex")];

test("winston's lines reach only the job that logged them, although a file holds them up", async () => {
  const filename = logFile();
  const file = new winston.transports.File({ filename });
  const logger = winston.createLogger({ transports: [file] });
  captureWinston(logger);
  const jobs = await flood((customer, text) => logger.child({ customer }).info(text));
  logger.info("outside of jobs");
  await expect.poll(() => readFileSync(filename, "utf8")).toContain("outside of jobs");
  expect(jobs.map(customersOf)).toEqual(eachItsOwn);
  logger.end();
  await once(file, "finish");
});

test("winston's level and formats apply to a job's log too", async () => {
  const redact = winston.format((line) => ({ ...line, card: "hidden" }));
  const transports = [new winston.transports.Console({ silent: true })];
  const logger = winston.createLogger({
    format: winston.format.combine(redact(), winston.format.colorize()),
    transports,
  });
  captureWinston(logger);
  captureWinston(logger);
  const lines = await inJob(async () => {
    logger.debug("a detail");
    logger.warn("declined", { card: "4242" });
    await nextTurn();
  });
  expect(lines).toEqual([{ step: "import", level: "warn", message: "declined", fields: { card: "hidden" } }]);
});

test("the stream cannot tell whose line winston passes on, and names the function that can", async () => {
  const transport = new winston.transports.Stream({ stream: jobLogStream() });
  expect(() => transport.log({ level: "info", message: "hello" })).toThrow("captureWinston(logger)");
});

test("pino's lines reach only the job that logged them", async () => {
  const file = pino.destination({ dest: logFile(), sync: false });
  const logger = pino({}, pino.multistream([file, jobLogStream()]));
  const jobs = await flood((customer, text) => logger.info({ customer }, text));
  expect(jobs.map(customersOf)).toEqual(eachItsOwn);
  file.end();
  await once(file, "close");
});
