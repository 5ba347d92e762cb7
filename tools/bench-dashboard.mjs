// npm run bench:dashboard: how fast the pages are in a browser.
import { ensureBuilt, main, whole } from "./lib.mjs";

const help = `Measures the dashboard in Chromium, against a server with sample data and busy workers, and prints a table.

Usage: npm run bench:dashboard -- [flags]

  --runs N      number of times to load the overview with an empty cache; the median is reported (default: 5)
  --inputs N    number of key presses and clicks in the live event list while 1,000 events arrive per second (default: 150)
  --load        measure instead what ten visible tabs cost a server with 1,000 busy queues
  -h, --help    show this help

This takes under a minute. Keep the machine otherwise idle.
`;

const options = {
  runs: { type: "string", default: "5" },
  inputs: { type: "string", default: "150" },
  load: { type: "boolean" },
};

main(
  async (values) => {
    const plan = { runs: whole("runs", values.runs), inputs: whole("inputs", values.inputs) };
    await ensureBuilt();
    const { measure, measureLoad } = await import("../packages/dashboard/bench.mjs");
    process.stdout.write(await (values.load ? measureLoad() : measure(plan)));
  },
  { help, options },
);
