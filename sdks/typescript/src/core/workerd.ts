/**
 * True in Cloudflare's runtime. There, a connection, a timer or a promise belongs to the incoming request that created
 * it, and dies with that request. A client can serve many requests, so its calls must not share any of these.
 */
export const isWorkerd = globalThis.navigator?.userAgent === "Cloudflare-Workers";
