export { type ConfChange, ConfChangeType, type ConfState, confOf } from "./contract.js";
export { Diverged } from "./divergence.js";
export { isCommitBeyondLog } from "./foreign-errors.js";
export type { TermSpan } from "./history.js";
export { decodeConf, encodeConf } from "./layout.js";
export type { Network } from "./network.js";
export { RaftNode } from "./node.js";
export { type CommittedEntry, isAlone, type RaftNodeOptions, type RoleName, type SnapshotWanted } from "./options.js";
export { listenForCallers } from "./peers/callers.js";
export { BadFrame } from "./peers/frame.js";
export type { Acknowledged, Self } from "./peers/hello.js";
export type { Links, Listener } from "./peers/links.js";
export { Peers } from "./peers/peers.js";
export { SimulatedLinks } from "./peers/simulated-links.js";
export { TlsLinks } from "./peers/tls-links.js";
export { Watch } from "./peers/watch.js";
export { assertRecoverable, bootstrapEntryType, RecoveryError } from "./recover.js";
export { coreTiming, defaultTiming, heartbeatsPerTimeoutMin, type Timing } from "./timing.js";

/** The location of the compiled core. Read it and compile it with `WebAssembly.compile`. */
export const coreUrl = new URL("../core.wasm", import.meta.url);
