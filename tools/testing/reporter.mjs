// A Vitest reporter that prints one line for each finished file, and ends with the files that used the most CPU time.
// Failures and the totals are printed as by Vitest's default reporter.
import { DefaultReporter } from "vitest/node";
import { tierOf } from "./tiers.mjs";

const cpuSecondsOf = (file) => file.meta().cpuSeconds ?? 0;
const costLine = (cpuSeconds, name) => `${cpuSeconds.toFixed(1).padStart(7)} s  ${name}`;
const marks = { passed: "✓", skipped: "↓" };

export default class CostReporter extends DefaultReporter {
  #total = 0;
  #finished = 0;

  onTestRunStart(specifications) {
    super.onTestRunStart(specifications);
    this.#total = specifications.length;
  }

  printTestModule(file) {
    const progress = `${++this.#finished}/${this.#total}`.padStart(7);
    this.log(`${progress} ${marks[file.state()] ?? "✗"} ${costLine(cpuSecondsOf(file), file.relativeModuleId)}`);
    for (const test of file.children.allTests()) {
      const { state, note, errors } = test.result();
      if (state === "failed") this.log(`          failed: ${test.fullName}: ${errors[0]?.message.slice(0, 300)}`);
      else if (note !== undefined) this.log(`          skipped: ${test.fullName}: ${note}`);
    }
  }

  onTestRunEnd(files, ...others) {
    super.onTestRunEnd(files, ...others);
    this.log("CPU time:");
    for (const [tier, ofTier] of Map.groupBy(files, (file) => tierOf(file.moduleId))) {
      const sum = ofTier.reduce((seconds, file) => seconds + cpuSecondsOf(file), 0);
      this.log(costLine(sum, `all ${tier} tests`));
    }
    this.log("The most expensive files:");
    for (const file of files.toSorted((a, b) => cpuSecondsOf(b) - cpuSecondsOf(a)).slice(0, 10))
      this.log(costLine(cpuSecondsOf(file), file.relativeModuleId));
  }
}
