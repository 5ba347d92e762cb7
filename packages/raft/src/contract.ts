/**
 * The interface between the driver and the consensus core: bytes in, bytes out, without clock and I/O; random numbers
 * are passed in. Every method is synchronous and may throw CorePanic; the instance is then unusable.
 */
export interface RaftCore {
  /** Call in this order: create, load (entries after the snapshot, in batches), start. */
  create(config: CoreConfig): void;
  load(entries: readonly EntryHead[]): void;
  start(): void;

  /** Advances the time of the core by one unit. After a stall, call it at most twice in a row. */
  tick(): void;
  /**
   * Proposes one entry per size, all or none. Throws ProposalDropped if there is no leader, during a leadership
   * transfer, or above the quota. The host keeps the payloads.
   */
  proposeSizes(sizes: readonly number[]): void;
  /** Handles a message of a peer. Throws Rejected if it is malformed or from an unknown member; ignore it then. */
  step(message: Uint8Array): void;
  /** Returns the next work. Call it after any input, until it returns undefined. */
  ready(): Ready | undefined;
  /** The OLDEST Ready with hasAppend is durable. */
  appended(): void;
  /** The OLDEST Ready with committed entries is applied. */
  applied(): void;

  /** Throws ProposalDropped. A change that is rejected for another reason becomes a normal entry of size 0. */
  proposeConf(changes: readonly ConfChange[], transition: Transition, context: Uint8Array): void;
  /** Call it for every committed entry of type 1 or 2, before applied(). */
  applyConf(entry: Entry): ConfState;
  /**
   * Never use a context twice; it consists of node, start and counter. Without a leader the request is dropped
   * silently.
   */
  readIndex(context: Uint8Array): void;
  campaign(): void;
  /** Dropped silently if `id` cannot become leader. */
  transferLeader(id: number): void;
  forgetLeader(): void;
  reportUnreachable(id: number): void;
  /** Call it after every snapshot message. Otherwise that follower receives no more messages. */
  reportSnapshot(id: number, ok: boolean): void;
  /**
   * From now on, slow followers are offered a snapshot at `index`. Entries up to and including `dropThrough` are
   * removed. dropThrough ≤ index ≤ applied.
   */
  compact(index: number, conf: ConfState, dropThrough: number): void;
  status(): CoreStatus;

  /** From the last ready(). */
  readonly term: number;
  readonly commit: number;
  /** 0: no leader is known. */
  readonly lead: number;
  readonly role: Role;
  /** Last index of the core's log, durable or not. */
  readonly last: number;
  /** Linear memory in pages of 64 KiB. It never shrinks. */
  readonly pages: number;
}

/**
 * Pre-vote, check-quorum, asynchronous storage and step-down on removal are always on. Proposals are never forwarded.
 */
export interface CoreConfig {
  id: number;
  electionTicks: number;
  heartbeatTicks: number;
  /** Maximum number of unacknowledged append messages to one follower. */
  inflightMessagesMax: number;
  /** Maximum payload bytes in one append message. A single larger entry is sent anyway. */
  messageBytesMax: number;
  inflightBytesMax: number;
  /**
   * Maximum payload bytes that are proposed and not committed. A proposal above it is dropped, unless nothing else is
   * pending.
   */
  uncommittedBytesMax: number;
  /** Maximum payload bytes that are returned as committed and not yet applied. */
  committedBytesMax: number;
  /** Last index that the state machine has applied. */
  applied: number;
  /** Membership at `applied`, not at the snapshot. */
  conf: ConfState;
  /** Its commit index is at least `applied`, because applied entries were committed, whatever the disk contains. */
  hardState: CoreHardState;
  /** Index and term before the first loaded entry. */
  snapshot: CoreSnapshot;
}

export interface CoreStatus {
  conf: ConfState;
  /** On a leader, one item per member; otherwise empty. */
  progress: { id: number; match: number; next: number; state: number }[];
}

export interface Ready {
  softState?: { lead: number; role: Role };
  /** Send now, without waiting for the disk. */
  messages: readonly Message[];
  /**
   * Call appended() when snapshot, hard state and entries are durable, in the order in which they were returned. May be false with a hard
   * state in which only the commit index has moved.
   */
  hasAppend: boolean;
  /** False: nothing in this append has to be durable, because only the commit index moved. */
  mustSync: boolean;
  hardState?: CoreHardState;
  snapshot?: CoreSnapshot;
  entries: readonly Entry[];
  /** Send after the append is durable: votes and acknowledgements. */
  afterAppend: readonly Message[];
  /** Apply in order, then call applied(). */
  committed: readonly Entry[];
  /** Respond when applied ≥ index. */
  readStates: readonly { index: number; context: Uint8Array }[];
}

/** `data` is absent if the host has the payload. */
export interface EntryHead {
  index: number;
  term: number;
  type: number;
  size: number;
  data?: Uint8Array;
}
export type Entry = EntryHead;

/** In the core's format, without the payloads that the host has. */
export interface Message {
  to: number;
  type: number;
  bytes: Uint8Array;
}

export interface ConfState {
  voters: number[];
  learners: number[];
  /** Not empty during a joint membership change, which needs both majorities. */
  votersOutgoing: number[];
  learnersNext: number[];
  autoLeave: boolean;
}
export interface CoreHardState {
  term: number;
  vote: number;
  commit: number;
}
export interface CoreSnapshot {
  index: number;
  term: number;
  conf: ConfState;
}

export enum Role {
  Follower = 0,
  Candidate = 1,
  Leader = 2,
  PreCandidate = 3,
}

/** Kinds of messages between peers. All others are internal to a core and rejected. */
export enum MessageType {
  Append = 3,
  AppendResponse = 4,
  Vote = 5,
  VoteResponse = 6,
  Snapshot = 7,
  Heartbeat = 8,
  HeartbeatResponse = 9,
  TimeoutNow = 14,
  ReadIndex = 15,
  ReadIndexResponse = 16,
  PreVote = 17,
  PreVoteResponse = 18,
}

export enum ConfChangeType {
  AddVoter = 0,
  Remove = 1,
  AddLearner = 3,
}
export interface ConfChange {
  type: ConfChangeType;
  id: number;
}

/**
 * How a membership change is applied. Auto: a single change directly, several through a joint configuration. Implicit:
 * always joint, and the core ends it. Explicit: always joint, and an empty change ends it.
 */
export enum Transition {
  Auto = 0,
  JointImplicit = 1,
  JointExplicit = 2,
}

/** There is no leader, leadership is being transferred, or the quota of uncommitted bytes is used up. */
export class ProposalDropped extends Error {
  override name = "ProposalDropped";
}
/** Input that the core rejected. It changed nothing. */
export class Rejected extends Error {
  override name = "Rejected";
}
/** The core is unusable: stop acknowledging, close the log, and start a new instance from disk. */
export class CorePanic extends Error {
  override name = "CorePanic";
}

export const confOf = (...voters: number[]): ConfState => ({
  voters,
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
});
