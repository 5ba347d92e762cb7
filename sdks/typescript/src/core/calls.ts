// What all calls of a client have in common: their options, the way they are sent, and the request IDs that make their
// retries safe.
import type { DescService } from "@bufbuild/protobuf";
import type { Client, CallOptions as WireOptions } from "@connectrpc/connect";
import type { Coder } from "./coder.js";
import type { OptionNames } from "./option-names.js";

/** The options that every call accepts. */
export interface CallOptions {
  /** Aborts the call, which then rejects with the reason `CANCELLED`. The request may already have taken effect. */
  signal?: AbortSignal;
  /** How long this call may take, including its retries, in ms. Default: the client's `requestTimeoutMs`. */
  requestTimeoutMs?: number;
}

/** The options of calls that change something on the server. */
export interface ChangeOptions extends CallOptions {
  /**
   * Makes it safe for your application to retry the call. For one hour, a request with the same ID (up to 128 bytes)
   * returns the first response and changes nothing. Use the ID of whatever caused the call, such as a webhook delivery.
   *
   * Default: a random ID, which makes only the client's own retries safe.
   */
  requestId?: string;
}

export const callOptionNames: OptionNames<CallOptions> = { signal: true, requestTimeoutMs: true };
export const changeOptionNames: OptionNames<ChangeOptions> = { ...callOptionNames, requestId: true };

/** Sends requests with the client's retry policy. */
export interface Caller {
  /** @internal Undefined unless the client has a codec. */
  coder?: Coder | undefined;
  /** Returns the generated Connect client of a service. */
  stub<Service extends DescService>(service: Service): Client<Service>;
  /** Runs a call that is safe to retry as it is. */
  read<T>(options: CallOptions, call: (options: WireOptions) => Promise<T>): Promise<T>;
  /** Runs a call that changes something. All its tries get the same request ID, so that it takes effect only once. */
  change<T>(options: ChangeOptions, call: (options: WireOptions, requestId: string) => Promise<T>): Promise<T>;
}

/** Returns a random request ID. Its prefix tells the server that every retry has exactly the same bytes. */
export function newRequestId(): string {
  return `corvo-sdk-${randomId()}`;
}

/** Returns a random ID of 128 bits. `randomUUID` is missing in browsers on pages without TLS. */
function randomId(): string {
  const { crypto } = globalThis;
  if (typeof crypto.randomUUID === "function") return crypto.randomUUID();
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
}
