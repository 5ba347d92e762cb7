// Vitest runs this before each test file, except in watch mode. It lowers the cost of loading our code, which each of
// the many test processes pays again.
import { flushCompileCache } from "node:module";
import { afterAll } from "vitest";

const { resolveBeforeVitest } = await import(new URL("../typescript-loader.mjs", import.meta.url).href);
resolveBeforeVitest();

// Node saves its compiled code when it exits, but Vitest kills its processes.
afterAll(() => flushCompileCache());
