/** Numbers of corvo.internal.v1.NoteKind. */
export const NoteKind = {
  addJob: 1,
  callbackAdded: 2,
  watchJob: 3,
  jobCompleted: 4,
  batchSealed: 5,
  partEnded: 6,
  takeJob: 7,
  takeSchedule: 8,
  putBudget: 9,
  dropBudget: 10,
  budgetSpent: 11,
  budgetReached: 12,
  unwatchJob: 13,
  addCallbackWebhook: 14,
  addStep: 15,
} as const;
