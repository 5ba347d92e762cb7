# The order of refusals: a request with two faults gets the refusal that comes first. Each case also has the second fault
# alone, which shows that it is one.

# A missing, unknown, disabled or expired key is reported before a role that does not allow the call.
- name: "a key that is {is} comes before a role that may not enqueue"
  each: [{ is: disabled }, { is: expired }]
  steps:
    - key: { role: readonly, is: $is }
      as: wrong
    - connect: { client: other, apiKey: $wrong }
    - enqueue: { client: other, queue: =q, payload: 1 }
      fails: UNAUTHENTICATED
    - key: { role: readonly }
      as: valid
    - connect: { client: other, apiKey: $valid }
    - enqueue: { client: other, queue: =q, payload: 1 }
      fails: FORBIDDEN

# Authentication and authorization come before every other check, in REST and in RPC.
- name: "a key that is {is}, with the role {role}, comes before an unknown job in {verb}"
  each:
    - { is: missing, role: none, verb: job, reason: UNAUTHENTICATED, alone: NOT_FOUND }
    - { is: unknown, role: none, verb: job, reason: UNAUTHENTICATED, alone: NOT_FOUND }
    - { is: expired, role: admin, verb: delete, reason: UNAUTHENTICATED, alone: NOT_FOUND }
    - { is: valid, role: readonly, verb: ack, reason: FORBIDDEN, alone: $unknownClaim }
    - { is: valid, role: worker, verb: delete, reason: FORBIDDEN, alone: NOT_FOUND }
  steps:
    - key: { role: $role, is: $is }
      as: key
    - connect: { client: other, apiKey: $key }
    - do: { verb: $verb, client: other, id: job_18000000000000000000000001 }
      fails: $reason
    - do: { verb: $verb, id: job_18000000000000000000000001 }
      fails: $alone

- name: "a key that is {is}, with the role {role}, comes before the state of the job"
  each:
    - { is: missing, role: none, reason: UNAUTHENTICATED }
    - { is: disabled, role: admin, reason: UNAUTHENTICATED }
    - { is: valid, role: worker, reason: FORBIDDEN }
  steps:
    - make: { queue: =q, is: completed }
      as: job
    - key: { role: $role, is: $is }
      as: key
    - connect: { client: other, apiKey: $key }
    - cancel: { client: other, id: $job.id }
      fails: $reason
    - cancel: { id: $job.id }
      fails: WRONG_STATE

- name: "a key that is {is}, with the role {role}, comes before an unknown batch"
  each:
    - { is: unknown, role: none, reason: UNAUTHENTICATED }
    - { is: valid, role: readonly, reason: FORBIDDEN }
  steps:
    - key: { role: $role, is: $is }
      as: key
    - connect: { client: other, apiKey: $key }
    - enqueue: { client: other, queue: =q, payload: 1, options: { batchId: batch_00000000000000000000000001 } }
      fails: $reason
    - enqueue: { queue: =q, payload: 1, options: { batchId: batch_00000000000000000000000001 } }
      fails: NOT_FOUND

# Budgets are applied to the queues of a fetch before anything else.
- name: "an exceeded budget comes before {what}"
  each:
    - { what: a pause, verb: pauseQueue, max: 9 }
    - { what: a limit of concurrency, verb: resumeQueue, max: 1 }
  steps:
    - make: { queue: =q, is: active }
      as: costly
    - ack: { id: $costly.id, fence: $costly.fence, usage: { costUsd: 2 } }
    - make: { queue: =q, is: active }
    - make: { queue: =q, is: pending }
    - do: { verb: $verb, queue: =q }
    - setConcurrency: { queue: =q, max: $max }
    - budgets.set: { queue: =q, dailyUsd: 1, onExceed: reject }
    - fetch: { queues: [=q] }
      fails: BUDGET_EXCEEDED
    - budgets.delete: { queue: =q }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }

# These cases check the order of the reasons for which an agent job may not continue.
- name: "of two reasons to hold an agent job, {what}"
  each:
    - { what: iterations come before cost, max: 1, said: "", reason: "/^max_iterations exceeded/" }
    - { what: cost counts while iterations are left, max: 2, said: "", reason: "/^max_cost_usd exceeded/" }
    - { what: that of the caller comes before both, max: 1, said: mine, reason: mine }
  steps:
    - make: { queue: =q, is: active, options: { agent: { maxIterations: $max, maxCostUsd: 1 } } }
      as: job
    - ack: { id: $job.id, fence: $job.fence, agentStatus: continue, holdReason: $said, usage: { costUsd: 2 } }
      gives: { state: held, holdReason: $reason }

# An ack is checked in this order: the job exists, the caller holds its lease, it is active, and the content is valid.
# A job that is not active has no lease holder, so its state is the reason.
- name: an unknown job comes before a commit that has a result but keeps the job
  steps:
    - commit: { id: job_18000000000000000000000001, fence: "7", keep: true, result: 1 }
      fails: $unknownClaim
    - make: { queue: =q, is: active }
      as: job
    - commit: { id: $job.id, fence: $job.fence, keep: true, result: 1 }
      fails: INVALID_VALUE

- name: "the state of the job comes before the fence of {verb}"
  each: [{ verb: ack }, { verb: commit }]
  steps:
    - make: { queue: =q, is: active }
      as: job
    - do: { verb: $verb, id: $job.id, fence: "999999999999" }
      fails: STALE_FENCE
    - cancel: { id: $job.id }
    - do: { verb: $verb, id: $job.id, fence: "999999999999" }
      fails: WRONG_STATE

- name: "a stale fence comes before the budget in {verb}"
  each: [{ verb: ack }, { verb: commit }]
  steps:
    - budgets.set: { queue: =q, perJobUsd: 1, onExceed: reject }
    - make: { queue: =q, is: active }
      as: job
    - do: { verb: $verb, id: $job.id, fence: "999999999999", usage: { costUsd: 2 } }
      fails: STALE_FENCE
    - do: { verb: $verb, id: $job.id, fence: $job.fence, usage: { costUsd: 2 } }
      fails: BUDGET_EXCEEDED

- name: "the state of the job comes before the budget in {verb}"
  each: [{ verb: ack }, { verb: commit }]
  steps:
    - budgets.set: { queue: =q, perJobUsd: 1, onExceed: reject }
    - make: { queue: =q, is: active }
      as: job
    - do: { verb: $verb, id: $job.id, fence: $job.fence, usage: { costUsd: 2 } }
      fails: BUDGET_EXCEEDED
    - hold: { id: $job.id }
    - do: { verb: $verb, id: $job.id, fence: $job.fence, usage: { costUsd: 2 } }
      fails: WRONG_STATE

- name: a stale fence comes before a job that a commit cannot add
  steps:
    - make: { queue: =q, is: active }
      as: job
    - commit: { id: $job.id, fence: "999999999999", jobs: [{ queue: =more, payload: 1, options: { batchId: batch_00000000000000000000000001 } }] }
      fails: STALE_FENCE
    - commit: { id: $job.id, fence: $job.fence, jobs: [{ queue: =more, payload: 1, options: { batchId: batch_00000000000000000000000001 } }] }
      fails: NOT_FOUND

- name: the role app may schedule, subscribe and cancel, but not destroy a queue
  tags: [sdk]
  steps:
    - key: { role: app }
      as: key
    - connect: { client: app, apiKey: $key }
    - schedules.put: { client: app, name: =s, cron: "0 0 1 1 *", queue: =q, payload: 1 }
    - enqueue: { client: app, queue: =q, payload: 1 }
      as: job
    - subscribe: { client: app, jobIds: [$job.id], count: 1 }
    - cancel: { client: app, id: $job.id }
    - destroyQueue: { client: app, queue: =q }
      fails: FORBIDDEN

- name: a key with too small a role is told which permission it lacks
  tags: [sdk]
  steps:
    - key: { role: readonly }
      as: key
    - connect: { client: app, apiKey: $key }
    - enqueueEach: { client: app, jobs: [{ queue: =q, payload: 1 }] }
      gives: { outcomes: [{ error: { reason: FORBIDDEN, message: "/\\w+:write/" } }] }
