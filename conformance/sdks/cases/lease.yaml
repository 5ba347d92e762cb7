# Leases and fences.
- name: "a lease of {seconds} s ends after {ms} ms, and the attempt has failed"
  each: [{ seconds: 1, ms: 1000 }, { seconds: 30, ms: 30000 }, { seconds: 60, ms: 60000 }, { seconds: 86400, ms: 86400000 }]
  steps:
    - enqueue: { queue: =q, payload: 1, options: { backoff: fixed, backoffBaseMs: 10 } }
      as: job
    - fetch: { queues: [=q], leaseSeconds: $seconds, waitMs: 0 }
      gives: { jobs: [{ id: $job.id, leaseSeconds: $seconds }] }
    - job: { id: $job.id }
      gives: { state: active, leaseExpiresAt: $now+ms }
    - advance: $ms
    - job: { id: $job.id }
      gives: { state: active }
    - advance: 1
    - job: { id: $job.id }
      gives: { state: retrying, attempt: 1, errors: [{ attempt: 1, error: "lease expired: the worker stopped responding" }], workerId: null }
    - advance: 10
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ id: $job.id, attempt: 2 }] }

- name: "a heartbeat keeps a lease of {seconds} s for {ms} ms from then on"
  each: [{ seconds: 1, ms: 60000 }, { seconds: 60, ms: 60000 }, { seconds: 300, ms: 300000 }]
  steps:
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - fetch: { queues: [=q], leaseSeconds: $seconds, waitMs: 0 }
      as: got
    - advance: 900
    - heartbeat: { jobs: { $job.id: { fence: $got.jobs.0.fence } } }
      gives: { jobs: { $job.id: { status: ok } } }
    - job: { id: $job.id }
      gives: { leaseExpiresAt: $now+ms }
    - advance: $ms
    - job: { id: $job.id }
      gives: { state: active }
    - advance: 1
    - job: { id: $job.id }
      gives: { state: retrying }

- name: "{verb} with the fence of a lease that somebody else has now"
  each: [{ verb: ack }, { verb: fail }, { verb: release }, { verb: commit }]
  steps:
    - enqueue: { queue: =q, payload: 1, options: { backoff: none } }
      as: job
    - fetch: { queues: [=q], leaseSeconds: 1, waitMs: 0 }
      as: first
    - advance: 1001
    - fetch: { queues: [=q], waitMs: 0 }
      as: second
      gives: { jobs: [{ id: $job.id }] }
    - do: { verb: $verb, id: $job.id, fence: $first.jobs.0.fence, error: late }
      fails: STALE_FENCE
    - job: { id: $job.id }
      gives: { state: active, attempt: 2 }
    - do: { verb: $verb, id: $job.id, fence: $second.jobs.0.fence, error: in time }

- name: "{verb} without a fence, after a lease was lost"
  each: [{ verb: ack }, { verb: fail }, { verb: release }]
  steps:
    - enqueue: { queue: =q, payload: 1, options: { backoff: none } }
      as: job
    - fetch: { queues: [=q], leaseSeconds: 1, waitMs: 0 }
    - advance: 1001
    - fetch: { queues: [=q], waitMs: 0 }
    - do: { verb: $verb, id: $job.id, error: late }
      fails: STALE_FENCE

- name: "{verb} of a job that is {is}"
  each:
    - { verb: ack, is: pending }
    - { verb: ack, is: completed }
    - { verb: ack, is: cancelled }
    - { verb: ack, is: held }
    - { verb: fail, is: pending }
    - { verb: fail, is: completed }
    - { verb: fail, is: dead }
    - { verb: fail, is: scheduled }
    - { verb: release, is: pending }
    - { verb: release, is: retrying }
    - { verb: release, is: completed }
    - { verb: commit, is: pending }
    - { verb: commit, is: completed }
  steps:
    - make: { queue: =q, is: $is }
      as: job
    - do: { verb: $verb, id: $job.id, error: none }
      fails: WRONG_STATE
    - job: { id: $job.id }
      gives: { state: $is }

- name: "{verb} of a job that never existed"
  each:
    - { verb: ack, reason: $unknownClaim }
    - { verb: fail, reason: NOT_FOUND }
    - { verb: release, reason: $unknownClaim }
    - { verb: commit, reason: $unknownClaim }
  steps:
    - do: { verb: $verb, id: job_18000000000000000000000001, fence: "7", error: none }
      fails: $reason

- name: a heartbeat tells which jobs are no longer the caller's
  steps:
    - make: { queue: =a, is: active }
      as: mine
    - make: { queue: =b, is: completed }
      as: done
    - heartbeat:
        jobs: { $mine.id: { fence: $mine.fence }, $done.id: { fence: $done.fence }, job_18000000000000000000000001: {} }
      gives:
        jobs:
          $mine.id: { status: ok }
          $done.id: { status: cancel }
          job_18000000000000000000000001: { status: cancel }

- name: progress and checkpoint are stored, and absent ones stay
  steps:
    - make: { queue: =q, is: active }
      as: job
    - heartbeat: { jobs: { $job.id: { fence: $job.fence, progress: { done: 1 }, checkpoint: { page: 1 } } } }
    - heartbeat: { jobs: { $job.id: { fence: $job.fence, progress: { done: 2 } } } }
    - job: { id: $job.id }
      gives: { progress: { done: 2 }, checkpoint: { page: 1 } }

- name: a released job is next, and the attempt does not count
  steps:
    - make: { queue: =q, is: active, options: { tags: { to: ada } } }
      as: job
    - enqueue: { queue: =q, payload: 2 }
    - release: { id: $job.id, fence: $job.fence, checkpoint: { page: 3 } }
    - job: { id: $job.id }
      gives: { state: pending, attempt: 0 }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ id: $job.id, attempt: 1, checkpoint: { page: 3 }, releases: 1, tags: { to: ada } }] }

- name: "a job can be put off by {ms} ms without counting the attempt"
  each: [{ ms: 1 }, { ms: 30000 }, { ms: 86400000 }]
  steps:
    - make: { queue: =q, is: active }
      as: job
    - release: { id: $job.id, fence: $job.fence, delayMs: $ms }
    - job: { id: $job.id }
      gives: { state: scheduled, attempt: 0, scheduledAt: $now+ms }
    - advance: { ms: $ms, less: 1 }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }
    - advance: 1
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ id: $job.id, attempt: 1, releases: 1 }] }

- name: a worker can say that a job is no longer needed
  steps:
    - make: { queue: =q, is: active }
      as: job
    - release: { id: $job.id, fence: $job.fence, cancel: true, reason: sent already }
    - job: { id: $job.id }
      gives: { state: cancelled }

- name: an ack stores result and checkpoint, and ends the lease
  steps:
    - make: { queue: =q, is: active }
      as: job
    - ack: { id: $job.id, fence: $job.fence, result: { sent: [1, 2] }, checkpoint: { page: 9 } }
      gives: { state: completed }
    - job: { id: $job.id }
      gives: { state: completed, result: { sent: [1, 2] }, checkpoint: { page: 9 }, completedAt: $now, workerId: null, fence: null }

- name: "{verb} with a request id counts once"
  each: [{ verb: ack }, { verb: fail }, { verb: release }]
  steps:
    - make: { queue: =q, is: active }
      as: job
    - do: { verb: $verb, id: $job.id, fence: $job.fence, error: no, requestId: =r }
    - do: { verb: $verb, id: $job.id, fence: $job.fence, error: no, requestId: =r }

- name: "{verb} in a handler renews a short lease for its own length"
  each:
    - { verb: progress, value: { done: 1 } }
    - { verb: checkpoint, value: [1] }
    - { verb: usage, value: null }
  steps:
    - work: { worker: =w, options: { leaseSeconds: 45 }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - advance: 1000
    - do: { verb: $verb, run: $run.run, value: $value, usage: { costUsd: 0.1 } }
    - job: { id: $job.id }
      gives: { leaseExpiresAt: $now+45000 }
    - finish: { run: $run.run, outcome: { return: 1 } }
