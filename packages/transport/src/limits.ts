/** All limits of the listener. Each one is an option; none depends on a default of Node or nghttp2. */
export interface TransportLimits {
  /**
   * Maximum number of open connections; another one is closed at once. One address can have as many as are left (see
   * SharedLimit), or take the place of a connection without a credential (see Strangers). When
   * callers with a credential hold most of them, there are 5 % spare ones (see ConnectionShares).
   * 10,000: half of what a process with 20,000 descriptors can hold beside its files.
   */
  connectionsMax: number;
  /** Maximum number of open streams per HTTP/2 connection, announced in SETTINGS. 2048: clients of v0.3 rely on it. */
  streamsPerConnectionMax: number;
  /**
   * Maximum number of open HTTP/2 streams on all connections without a valid credential and of anonymous calls on others,
   * and of open streams of methods that need none.
   * 1024. One address can have half. Beyond, a new stream ends an old one (see Strangers).
   */
  anonymousStreamsMax: number;
  /**
   * Maximum memory of open HTTP/2 streams and pipelined HTTP/1.1 requests without their bodies (see `requestMemory`),
   * shared by the clients. 1 GiB: about 100,000 with usual headers, which is more than all waiting fetches and streams.
   * Beyond, a stream counts as that of a stranger, and a pipelined request closes its connection.
   */
  openRequestBytesMax: number;
  /**
   * Maximum number of concurrent HTTP/1.1 requests per connection (pipelining); another one closes the connection. 64:
   * normal clients need fewer.
   */
  pipelinedRequestsMax: number;
  /**
   * Maximum size of all request headers. 16 KiB, as in Node: enough for a large token and cookies. Beyond: 431, or the HTTP/2
   * stream is reset. Beyond twice as much, the HTTP/2 connection is closed.
   */
  headerBytesMax: number;
  /** Maximum number of request headers. 128. Beyond: 431, or the HTTP/2 stream is reset. */
  headersMax: number;
  /**
   * Maximum size of one message after decompression. 16 MiB. Beyond: `resource_exhausted`; for unary calls before the
   * body is read.
   */
  messageBytesMax: number;
  /** The same for callers without a credential. 64 KiB: they can only sign in and ask for health, reflection and the version. */
  anonymousMessageBytesMax: number;
  /** Maximum number of messages in a stream without a credential. 1000: reflection of all services needs far fewer. */
  anonymousMessagesMax: number;
  /**
   * Maximum size of one value in a long JSON message of Connect and gRPC, for example a job or a payload, because it is
   * decoded at once. 4 MiB.
   */
  jsonValueBytesMax: number;
  /**
   * Maximum size of all unfinished messages together, shared by the clients (see SharedLimit). 256 MiB, of which
   * callers without a credential get an eighth. Beyond: `resource_exhausted`.
   * What callers leave unread may take as much again; beyond, the responses of the client with the
   * most are ended.
   */
  bufferedBytesMax: number;
  /**
   * Above this number of unsent bytes on a stream, the handler is asked to wait and gets no further messages. 256 KiB:
   * about eight frames of 64 jobs.
   */
  sendBufferBytes: number;
  /**
   * HTTP/2 flow-control window of a stream. 128 KiB: limits the memory of a stream whose handler is busy, and allows
   * 2.5 MB/s at 50 ms.
   */
  streamWindowBytes: number;
  /** HTTP/2 flow-control window of a connection. 1 MiB: allows 20 MB/s at 50 ms. */
  connectionWindowBytes: number;
  /**
   * Maximum memory of one HTTP/2 session in MiB (streams, header tables, queued output); then new streams are rejected.
   * The highest value, which is 4 PB: Node never takes the unsent output of a reset stream off its count, so a connection
   * would become useless after some cancelled responses. `openRequestBytesMax` and `bufferedBytesMax` limit that memory.
   */
  sessionMemoryMiB: number;
  /** Time from the first byte of a connection to the end of its first request's headers, and for each header block of HTTP/2. 10 s. */
  headersTimeoutMs: number;
  /**
   * Within this time a body, or one message of a stream, must end or bring `requestProgressBytes`. 60 s. Beyond:
   * `deadline_exceeded` or 408.
   */
  requestTimeoutMs: number;
  /** 256 KiB, which is 4 KiB a second: a caller that sends a byte now and then would hold its memory for ever. */
  requestProgressBytes: number;
  /**
   * How long a connection without calls stays open. 120 s: more than the 90 s of Go clients, so that they close first.
   */
  idleTimeoutMs: number;
  /**
   * HTTP/2: time between two PINGs on a connection. 60 s. If nothing arrives within `keepaliveTimeoutMs`, the
   * connection is closed.
   */
  keepaliveMs: number;
  /** 20 s. */
  keepaliveTimeoutMs: number;
  /**
   * How long the server waits for a caller that does not read its response, for each remaining MiB. 60 s, then the
   * stream is reset.
   */
  readerTimeoutMs: number;
  /**
   * Number of streams that a caller may reset at once (rapid reset, CVE-2023-44487). 500: half of nghttp2's own limit,
   * so that this one applies first.
   */
  resetsBurst: number;
  /** Number of resets per second after that. 30. Beyond: the session is destroyed. */
  resetsPerSecond: number;
  /**
   * Number of PING and SETTINGS frames that a caller may send at once, and per second after that. 200 and 20: twenty
   * times what keepalives need.
   */
  controlFramesBurst: number;
  controlFramesPerSecond: number;
  /** Maximum number of malformed frames in one HTTP/2 session before it is closed. 100. */
  invalidFramesMax: number;
  /**
   * Size of the request body that is read and discarded after an early response. 1 MiB. Beyond, the connection or
   * stream is closed.
   */
  drainBytesMax: number;
  /** Maximum time for that. 1 s. */
  drainMs: number;
  /** Replaces `drainBytesMax` for an authenticated caller, so that it can finish a large upload and read its error. 64 MiB. */
  authenticatedDrainBytesMax: number;
  /** How long such a caller may take, if it sends something within each `drainMs`. 30 s. */
  authenticatedDrainMs: number;
}

export const transportLimits: TransportLimits = {
  connectionsMax: 10_000,
  streamsPerConnectionMax: 2048,
  anonymousStreamsMax: 1024,
  openRequestBytesMax: 1024 * 1024 * 1024,
  pipelinedRequestsMax: 64,
  headerBytesMax: 16 * 1024, // names and tokens become keys: see `keyBytesMax`
  headersMax: 128,
  messageBytesMax: 16 * 1024 * 1024,
  anonymousMessageBytesMax: 64 * 1024,
  anonymousMessagesMax: 1000,
  jsonValueBytesMax: 4 * 1024 * 1024,
  bufferedBytesMax: 256 * 1024 * 1024,
  sendBufferBytes: 256 * 1024,
  streamWindowBytes: 128 * 1024,
  connectionWindowBytes: 1024 * 1024,
  sessionMemoryMiB: 2 ** 32 - 1,
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 60_000,
  requestProgressBytes: 256 * 1024,
  idleTimeoutMs: 120_000,
  keepaliveMs: 60_000,
  keepaliveTimeoutMs: 20_000,
  readerTimeoutMs: 60_000,
  resetsBurst: 500,
  resetsPerSecond: 30,
  controlFramesBurst: 200,
  controlFramesPerSecond: 20,
  invalidFramesMax: 100,
  drainBytesMax: 1024 * 1024,
  drainMs: 1000,
  authenticatedDrainBytesMax: 64 * 1024 * 1024,
  authenticatedDrainMs: 30_000,
};

/** Returns all limits with their defaults. Throws an error that names the limit if a value is invalid. */
export function resolveLimits(given: Partial<TransportLimits> = {}): TransportLimits {
  const limits = { ...transportLimits, ...given };
  for (const [name, value] of Object.entries(limits)) {
    if (!(name in transportLimits)) throw new Error(`transport limit ${name} does not exist`);
    if (!Number.isSafeInteger(value) || value < 1)
      throw new Error(`transport limit ${name} must be a whole number above 0, not ${value}`);
  }
  if (limits.messageBytesMax > limits.bufferedBytesMax)
    throw new Error("transport limit bufferedBytesMax must hold at least one message (messageBytesMax)");
  if (limits.messageBytesMax >= 2 ** 31) throw new Error("transport limit messageBytesMax must be below 2 GiB");
  return limits;
}

/** Maximum number of fields of a request over HTTP/2, where method, path and the like are fields too. */
export function headerFieldsMax({ headersMax }: TransportLimits): number {
  return headersMax + 8;
}

/** How long a caller may take to read the rest of its response. */
export function readerPatienceMs({ readerTimeoutMs }: TransportLimits, unsentBytes: number): number {
  return readerTimeoutMs * Math.max(1, unsentBytes / 2 ** 20);
}
