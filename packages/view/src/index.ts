export type { CountQuery } from "./count.js";
export { cursorAfter } from "./cursor.js";
export { viewDigest } from "./digest.js";
export type { JobFilter } from "./filter.js";
export { BadCondition, jqCondition } from "./jq.js";
export { type Asker, ViewUnavailable } from "./readers.js";
export { type PageQuery, Searcher, type Selection, TooSlow } from "./search.js";
export { ViewStore } from "./store.js";
export { View, type ViewOptions } from "./view.js";
