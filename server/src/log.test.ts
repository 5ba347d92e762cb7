import { expect, it, vi } from "vitest";
import { openLog } from "./log.js";

it("a text from outside starts no line of its own and gives the terminal no order", () => {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  openLog("info", "text").info("request", { path: "/a\nlevel=ERROR\u001b[2J\u009b2J\u202e\u2028é" });
  const [[line]] = write.mock.calls;
  write.mockRestore();
  expect(line).toContain('path="/a\\nlevel=ERROR\\u001b[2J\\u009b2J\\u202e\\u2028é"\n');
});
