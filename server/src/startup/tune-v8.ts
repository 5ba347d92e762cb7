import { setFlagsFromString } from "node:v8";

/**
 * Changes five defaults of V8 that do not suit a server.
 *
 * 1. Allocation sites. While the process is new, requests survive a collection or two, and V8 concludes that their
 *    allocation sites create long-lived objects. It then creates some of them in the old generation, where they die at
 *    once but keep everything that they refer to (request, response, headers, about 2 KB) alive in every collection of
 *    the young generation: scavenges of 5–15 ms instead of 0.6 ms, permanently. Whether this happens depends on the
 *    first second. The server has no objects that are numerous and long-lived (jobs are in typed arrays), so this is
 *    turned off.
 *
 * 2. Inlining. The engine calls some hundred small functions per job (a column of a row, a field of a message). V8
 *    inlines at most 920 bytes of bytecode per function. With 2,000 the engine needs a sixth less time per job
 *    (`packages/engine/bench/cycle.ts`); see `tuneV8ForServing` for more.
 *
 * 3. WebAssembly. The Go runtime in the Raft core begins with loops that run once and look hot. V8 would optimize them
 *    in the background, a third of a second of processor time during the start (`schedstat` of its threads). With ten
 *    times the budget it ignores them. That suits a single node, whose entries bypass the core. In a cluster each entry passes
 *    through hundreds of small functions of the core, which would then stay slow for the first 100,000 entries, so members
 *    use a ninth of V8's budget. Most functions never run, so each is validated when it is compiled: that saves 50 ms.
 *
 * 4. Parallel scavenges. With all processors busy, several threads would wait for each other for as long as a time
 *    slice (the longest of 35 collections took 9–21 ms, with one thread 3–12 ms; `node --trace-gc` with 16 streams for
 *    nine seconds on two cores).
 *
 * 5. Heap growth. Under load the server allocates 150 MB of buffers per second outside the heap, which collections of
 *    the young generation free. V8 counts them towards the growth limit of the old generation, which depends on the
 *    size of the heap (30 MB). It therefore marked the whole heap eight times per second. With a limit of four times
 *    the heap, it does so every few seconds.
 */
export function tuneV8(inCluster: boolean): void {
  setFlagsFromString("--no-allocation-site-pretenuring");
  setFlagsFromString("--max-inlined-bytecode-size-cumulative=2000");
  setFlagsFromString(`--wasm-tiering-budget=${inCluster ? 200_000 : 18_000_000}`);
  setFlagsFromString("--wasm-lazy-validation");
  setFlagsFromString("--no-parallel-scavenge");
  setFlagsFromString("--heap-growing-percent=300");
}

/**
 * With a budget of 6,000 bytes for inlining, the engine needs another sixth less time per job. But compiling takes longer,
 * which would add 200 ms of processor time to a start that reads a long log.
 */
export function tuneV8ForServing(): void {
  setFlagsFromString("--max-inlined-bytecode-size-cumulative=6000");
  setFlagsFromString("--max-inlined-bytecode-size-absolute=8000");
}
