// Tests the format of the server's log.

import { expect, it, vi } from "vitest";
import { openLog } from "./log.js";

it("a text from outside starts no line of its own and gives the terminal no order", () => {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  openLog("info", "text").info("request", { path: "/a\nlevel=ERROR\u001b[2J\u009b2J\u202e\u2028é" });
  const [[line]] = write.mock.calls;
  write.mockRestore();
  expect(line).toContain('path="/a\\nlevel=ERROR\\u001b[2J\\u009b2J\\u202e\\u2028é"\n');
});

it("a line that is repeated all the time is counted, and leaves room for others", () => {
  vi.useFakeTimers();
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  const log = openLog("info", "text");
  for (let i = 0; i < 1000; i++) log.warn("abuse", { i });
  log.warn("other");
  vi.advanceTimersByTime(10_000);
  log.warn("abuse");
  const lines = write.mock.calls.map(([line]) => String(line).replace(/^.*?msg=/, ""));
  write.mockRestore();
  vi.useRealTimers();
  expect(lines.slice(99)).toEqual([
    "abuse i=99\n",
    "other\n",
    '"suppressed repeated log lines" of=abuse lines=900\n',
    "abuse\n",
  ]);
});
