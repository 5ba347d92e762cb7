# Sequences: strict order, and the modes that replace, collect and cancel.
- name: a job stays first in its sequence while it is retried, and the next job runs when it is dead
  steps:
    - enqueueMany: { jobs: [{ $times: 2, queue: =q, payload: $i, options: { maxAttempts: 2, backoff: fixed, backoffBaseMs: 10000, flow: { sequence: { key: s } } } }] }
      as: added
    - &first
      fetch: { queues: [=q], count: 2 }
      as: got
      gives: { jobs: [{ payload: 0, flow: { sequence: { key: s } } }] }
    - &fail { fail: { id: $got.jobs.0.id, fence: $got.jobs.0.fence, error: "no" } }
    - explain: { id: $added.jobs.1.id }
      gives: { state: pending, reasons: { 0: { code: sequence, key: s, name: retrying, jobIds: [$added.jobs.0.id] } } }
    - advance: 9999
    - &nothing
      fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }
    - advance: 1
    - *first
    - *fail
    - &second
      fetch: { queues: [=q] }
      gives: { jobs: [{ payload: 1 }] }

- name: with holdOnFailure, the next job runs only after the failed job is rejected
  steps:
    - enqueueMany: { jobs: [{ $times: 2, queue: =q, payload: $i, options: { maxAttempts: 1, flow: { sequence: { key: s, holdOnFailure: true } } } }] }
    - *first
    - fail: { id: $got.jobs.0.id, fence: $got.jobs.0.fence, error: "no" }
      gives: { status: held }
    - *nothing
    - reject: { id: $got.jobs.0.id }
    - *second

- name: a sequence that was enqueued without a mode has the mode append
  tags: [sdk]
  steps:
    - rest: { path: enqueue, body: { queue: =q, flow: { sequence: { key: s } } } }
    - fetch: { queues: [=q] }
      as: got
      gives: { jobs: [&appends { flow: { sequence: { key: s, mode: append } } }] }
    - job: { id: $got.jobs.0.id }
      gives: *appends

- name: replace debounces requests, but not beyond the longest delay
  steps:
    - enqueue: { queue: =q, payload: 1, options: &debounce { delayMs: 5000, flow: { sequence: { key: doc, mode: replace, maxDelayMs: 12000 } } } }
      as: job
      gives: { merged: false }
    - advance: 4000
    - enqueue: { queue: =q, payload: 2, options: *debounce }
      gives: &merged { id: $job.id, merged: true, duplicate: false }
    - advance: 4000
    - enqueue: { queue: =q, payload: 3, options: *debounce }
      gives: *merged
    - advance: 3000
    - enqueue: { queue: =q, payload: 4, options: *debounce }
      gives: *merged
    - advance: 999
    - *nothing
    - advance: 1
    - fetch: { queues: [=q], count: 9 }
      gives: { jobs: [{ id: $job.id, payload: 4 }] }

- name: a list of jobs reports which of them were merged
  tags: [sdk]
  steps:
    - enqueueMany: { jobs: [{ $times: 2, queue: =q, payload: $i, options: { flow: { sequence: { key: doc, mode: replace } } } }] }
      as: added
      gives: { jobs: [{ merged: false }, { id: $added.jobs.0.id, merged: true, duplicate: false }] }
    - *second

- name: collect starts a full job at once, and the rest after the delay
  steps:
    - enqueueMany: { jobs: [{ $times: 7, queue: =q, payload: [$i], options: { delayMs: 1000, flow: { sequence: { key: s, mode: collect, size: 3 } } } }] }
    - fetch: { queues: [=q], count: 9 }
      as: got
      gives: { jobs: [{ payload: [0, 1, 2] }] }
    - &ack { ack: { id: $got.jobs.0.id, fence: $got.jobs.0.fence } }
    - fetch: { queues: [=q], count: 9 }
      as: got
      gives: { jobs: [{ payload: [3, 4, 5] }] }
    - *ack
    - advance: 999
    - *nothing
    - advance: 1
    - fetch: { queues: [=q], count: 9 }
      gives: { jobs: [{ payload: [6] }] }

- name: a definition that collects takes single items
  tags: [sdk]
  steps:
    - enqueue: { queue: =q, payload: { n: 1 }, defined: { delayMs: 60000 }, collect: { key: s, size: 2 } }
      as: job
    - enqueue: { queue: =q, payload: { n: 2 }, defined: { delayMs: 60000 }, collect: { key: s, size: 2 } }
      gives: *merged
    - fetch: { queues: [=q] }
      gives: { jobs: [{ payload: [{ n: 1 }, { n: 2 }], flow: { sequence: { key: s, mode: collect, size: 2 } } }] }

- name: cancel asks the running job to stop, and the new job starts when its worker has reported
  steps:
    - make: { queue: =q, is: active, options: &cancel { flow: { sequence: { key: s, mode: cancel } } } }
      as: old
    - enqueue: { queue: =q, payload: 1, options: *cancel }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }
    - heartbeat: { jobs: { $old.id: { fence: $old.fence } } }
      gives: { jobs: { $old.id: { status: cancel } } }
    - ack: { id: $old.id, fence: $old.fence }
      fails: WRONG_STATE
    - *second
    - job: { id: $old.id }
      gives: { state: cancelled }

# The next heartbeat is 20 minutes away.
- name: "a handler hears of its cancellation without waiting for a heartbeat, with concurrency {slots}"
  each: [{ slots: 1 }, { slots: 2 }]
  steps:
    - work: { worker: =w, options: { leaseSeconds: 3600, concurrency: $slots }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 0, options: *cancel }
    - event: { event: started, worker: =w }
      as: old
    - enqueue: { queue: =q, payload: 1, options: *cancel }
    - event: { event: cancelled, worker: =w }
      gives: { run: $old.run, reason: LEASE_LOST }
    - finish: { run: $old.run, outcome: { throw: aborted } }
    - event: { event: started, worker: =w, job: { payload: 1 } }
