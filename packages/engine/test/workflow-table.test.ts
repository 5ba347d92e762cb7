// Tests what limits and commands do to suspended jobs, wake-ups and children.
//
// `workflow-table.txt` has a transcript for each combination, under the heading `## ROW / COLUMN`. Each runs on a new engine. The
// line `given` sets up the column's situation, and its arguments are options of job A. To record the results again, set
// UPDATE_TRANSCRIPTS=1.
import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Bench } from "./kit.js";
import { Transcript } from "./transcript.js";
import { epochMs } from "./transcript-show.js";

const file = new URL("workflow-table.txt", import.meta.url);
const sections = readFileSync(file, "utf8").split(/^(?=## )/m);
const headingOf = (section: string): string => section.slice(3, section.indexOf("\n"));

const started = (options: string) => [`enqueue queue=q ${options}`, "fetch queue=q"];
const suspended = (options: string) => [...started(options), "write A run:charge:1 wait:paid:paid suspend=1"];
/** Job A is in the queue `q`. It waits for the signal `paid`, has received it, or waits for its child B in the queue `c`. */
const situations: Record<string, (options: string) => string[]> = {
  "Suspended job": suspended,
  "Wake-up": (options) => [...suspended(options), "signal A name=paid"],
  Child: (options) => [...started(options), "write A call:ship:c suspend=1"],
};

function play(section: string): string {
  const transcript = new Transcript(new Bench({ queuesMax: 3 }, epochMs));
  const situation = situations[headingOf(section).split(" / ")[1]];
  const playLine = (line: string): string => {
    if (!line.startsWith("given")) return transcript.run(line);
    expect(transcript.run(situation(line.slice("given".length)).join("\n"))).not.toMatch(/refused|nothing|WRONG_STATE/);
    return line;
  };
  return section.split("\n").map(playLine).join("\n");
}

if (process.env.UPDATE_TRANSCRIPTS !== undefined)
  test("record", () => writeFileSync(file, sections.map(play).join("")));
else
  test.each(sections.map((section) => [headingOf(section), section]))("%s", (_heading, section) => {
    expect(section).toContain(" -> ");
    expect(play(section)).toBe(section);
  });
