// The package's public API, for `corvo bench` and tools/bench.mjs.
export * from "./bench.js";
export * from "./compare-cpu.js";
export * from "./document.js";
export * from "./loads.js";
export { chartsOf, updatePage } from "./page.js";
export * from "./run-bench.js";
export { products } from "./shapes.js";
export * from "./table.js";
