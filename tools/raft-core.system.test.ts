// The Raft core is committed as WebAssembly, which nobody can review. This test shows that it comes from its sources.
import { test } from "vitest";
import { checkCoreReproduces, coreToolchain } from "./raft-core.mjs";
import { available } from "./testing/available.js";
import { findGo } from "./toolchain.mjs";

test.runIf(available(`${coreToolchain()}, which built the Raft core`, findGo() === coreToolchain()))(
  "the sources of the Raft core compile to the committed file",
  { timeout: 900_000 },
  checkCoreReproduces,
);
