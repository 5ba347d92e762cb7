// npm run bench:dashboard: how fast the pages are in a browser.
import { ensureBuilt, main, whole } from "./lib.mjs";

const help = `Measures the dashboard in Chromium, against a server with sample data and busy workers, and prints a table.

Usage: npm run bench:dashboard -- [flags]

  --runs N      cold loads of the overview; the median counts (default: 5)
  --inputs N    keys and clicks in the live tail while 1,000 events a second arrive (default: 150)
  -h, --help    this text

Takes under a minute. Nothing else should run meanwhile. What open dashboards cost the server: npm run bench -- --corvo-only --only dashboards
`;

const options = {
  runs: { type: "string", default: "5" },
  inputs: { type: "string", default: "150" },
};

main(
  async (values) => {
    const plan = { runs: whole("runs", values.runs), inputs: whole("inputs", values.inputs) };
    await ensureBuilt();
    const { measure } = await import("../packages/dashboard/bench.mjs");
    process.stdout.write(await measure(plan));
  },
  { help, options },
);
