// Lets a test run the code for another operating system.
import { onTestFinished } from "vitest";

/** Changes `process.platform` until the current test ends. */
export function pretendPlatform(value: NodeJS.Platform): void {
  const real = process.platform;
  Object.defineProperty(process, "platform", { value });
  onTestFinished(() => void Object.defineProperty(process, "platform", { value: real }));
}
