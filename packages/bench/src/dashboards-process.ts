// Does what open dashboards do, as far as the server sees it: each polls the topics of the overview, and reads the
// numbers of its charts from time to time. Arguments: URL, number of dashboards. Sends a message when each has its first
// state, and its counters in reply to each message. It is a separate process, so that the load generator does not pay
// for it, with low priority, because real browsers run on other machines.
import { request } from "node:http";
import { constants, setPriority } from "node:os";

/** What the dashboards have received. */
export interface Shown {
  bytes: number;
  /** The number of requests that failed. */
  errors: number;
}

const [url, dashboards] = process.argv.slice(2);
const shown: Shown = { bytes: 0, errors: 0 };
let ready = 0;

/** The PollRequests for the overview (1), the queues (2) and the errors (6). Each allows cached data. */
const polls = [1, 2, 6].map((topic) => Buffer.from([0x08, topic, 0x18, 1]));
const pollMs = 2000;

function call(method: string, type: string, body: Buffer | string, onEnd = (): void => {}): void {
  const headers = { "content-type": type, "connect-protocol-version": "1" };
  const sent = request(`${url}/corvo.v1.${method}`, { method: "POST", headers }, (response) => {
    if (response.statusCode !== 200) shown.errors++;
    response.on("data", (bytes: Buffer) => {
      shown.bytes += bytes.length;
    });
    response.on("end", onEnd);
  });
  sent.on("error", () => shown.errors++);
  sent.end(body);
}

function open(): void {
  for (const body of polls) {
    const poll = (onEnd?: () => void): void => call("LiveService/Poll", "application/proto", body, onEnd);
    poll(() => {
      if (++ready === polls.length * Number(dashboards)) process.send?.("ready");
      setTimeout(() => setInterval(poll, pollMs), Math.random() * pollMs);
    });
  }
  const json = "application/json";
  const longest = JSON.stringify({ state: ["active"], sort: "started_at", order: "asc", limit: 3 });
  // As the overview does. The first calls are spread, like pages that were opened at different times.
  for (const [method, body, everyMs] of [
    ["StatsService/GetStats", "{}", 30_000],
    ["SearchService/SearchJobs", longest, 15_000],
  ] as const)
    setTimeout(() => {
      call(method, json, body);
      setInterval(() => call(method, json, body), everyMs);
    }, Math.random() * everyMs);
}

setPriority(constants.priority.PRIORITY_LOW);
for (let i = 0; i < Number(dashboards); i++) open();
process.on("message", () => process.send?.(shown));
process.on("disconnect", () => process.exit(0));
