/** Kinds of entities. The numbers are stored in snapshots: never reuse one. */
export const EntityKind = {
  batch: 1,
  /** A job on which others depend. Key: its ID. */
  dependency: 2,
  iteration: 3,
  budget: 4,
  policy: 5,
  usage: 6,
  schedule: 7,
  bulkTask: 8,
  bulkItem: 9,
  counter: 10,
  fingerprint: 11,
  webhook: 12,
  webhookDelivery: 13,
  apiKey: 14,
  role: 15,
  namespace: 16,
  audit: 17,
  jobTimer: 18,
  child: 19,
  setting: 20,
  /** Maximum number of waiting jobs of a queue: number 0. Key: the name of the queue. */
  queueDepth: 60,
  chain: 21,
  /** One dependency between two jobs. */
  dependencyEdge: 22,
  /** The newest job of one step of a large chain. See `batch/chain-jobs.ts`. */
  chainJob: 23,
  /** Schedules that are declared together. Key: its name. See `schedule/sets.ts`. */
  scheduleSet: 24,
  /** A job that a budget holds. Key: its sequence. */
  budgetHold: 30,
  /** What a worker was told. Key: its id. */
  workerOrder: 40,
  /** A custom role of a key. Key: the hash of the key. Text: the name of the role. */
  keyRole: 50,
  /**
   * The number of a namespace, under which it owns entities. Kept after the namespace is deleted. Key: its name. First
   * integer: the number. For the second one, see `state/placement.ts`.
   */
  namespaceNumber: 51,
  /** A member of the cluster, or a former one. Key: its ID in decimal digits. Flag: `Standing`. */
  member: 52,
  /** A session of a browser that has signed out. Key: its user. Text: its ID. Numbers: `EndedSessionNumber`. */
  endedSession: 53,
  /** A small text that a part of the server keeps for a namespace. Key: its name. Numbers: `DocumentNumber`. */
  document: 58,
} as const;
export const entityKindsMax = 64;
