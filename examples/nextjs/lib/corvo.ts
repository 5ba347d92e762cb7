// lib/corvo.ts
import { type CorvoClient, connect } from "@corvo/sdk";

// `next dev` evaluates this module again after an edit. Keeping the client on globalThis avoids a new connection each time.
const shared = globalThis as { corvo?: CorvoClient };
shared.corvo ??= connect({ requestTimeoutMs: 5000 });

export const corvo = shared.corvo;
