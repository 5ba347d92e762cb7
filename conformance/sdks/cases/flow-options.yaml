# The time limit of a job, and the ways in which `flow` and the time limit reach the server.
- name: a job that has passed its time limit is asked to stop, and keeps its units until the grace period is over
  steps:
    - limits.put: { name: =slots, queues: [=q], concurrency: 1 }
    - make: { queue: =q, is: active, options: { timeLimitMs: 10000, flow: { limits: { =slots: {} } } } }
      as: job
      gives: { timeLimitMs: 10000 }
    - enqueue: { queue: =q, payload: next, options: { flow: { limits: { =slots: {} } } } }
    - advance: 1000
    - &heartbeat
      heartbeat: { jobs: { $job.id: { fence: $job.fence } } }
      gives: { jobs: { $job.id: { status: ok } } }
    - advance: 8999
    - *heartbeat
    - advance: 29000
    - heartbeat: { jobs: { $job.id: { fence: $job.fence } } }
      gives: { jobs: { $job.id: { status: cancel } } }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }
    - advance: 1010
    - job: { id: $job.id }
      gives: { state: retrying, errors: [{ attempt: 1, error: /time limit/ }] }
    - fetch: { queues: [=q] }
      gives: { jobs: [{ payload: next }] }

- name: a handler is told to stop at the job's time limit, and its late result completes the job
  steps:
    - work: { worker: =w, options: { shutdownTimeoutMs: 20000 }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1, options: { timeLimitMs: 20000 } }
      as: job
    - event: { event: started, worker: =w }
      as: run
      gives: { job: { timeLimitMs: 20000 } }
    - advance: 20001
    - event: { event: cancelled, worker: =w }
      gives: { reason: TIMEOUT }
    - finish: { run: $run.run, outcome: { return: late } }
    - finished: { id: $job.id }
      gives: { state: completed, attempt: 1, result: late }

- name: a call adds to the flow of its definition
  tags: [sdk]
  steps:
    - limits.put: { name: =tenant, queues: [=q], concurrency: 5 }
    - enqueue: { queue: =q, payload: 1, defined: { flow: { group: a, limits: { =tenant: { key: a, cost: 2 } } } }, options: { flow: { group: b, sequence: { key: s } } } }
      as: job
    - job: { id: $job.id }
      gives: { flow: { group: b, limits: [{ name: =tenant, key: a, cost: 2 }], sequence: { key: s } } }

- name: the callback of a batch has the flow and the time limit of its definition
  tags: [sdk]
  steps:
    - enqueueBatch: { jobs: [{ queue: =q, payload: 1 }], callback: { queue: =next, payload: 2, defined: &both { timeLimitMs: 5000, flow: { group: a, sequence: { key: s } } } } }
      as: batch
    - cancel: { id: $batch.jobs.0.id }
    - &hasBoth
      fetch: { queues: [=next] }
      gives: { jobs: [*both] }

- name: the jobs of a schedule have its flow and time limit
  steps:
    - schedules.put: { name: =s, cron: "@daily", queue: =next, payload: 1, options: *both }
    - schedules.run: { name: =s }
    - *hasBoth

- name: a job that a commit adds has its flow and time limit
  steps:
    - make: { queue: =q, is: active }
      as: job
    - commit: { id: $job.id, fence: $job.fence, jobs: [{ queue: =next, payload: 1, options: *both }] }
    - *hasBoth

- name: "a job with {what} is rejected"
  each:
    - { what: five limits, options: { flow: { limits: { a: {}, b: {}, c: {}, d: {}, e: {} } } } }
    - { what: a sequence without a key, options: { flow: { sequence: { mode: replace } } } }
    - { what: an option of another mode, options: { flow: { sequence: { key: s, size: 2 } } } }
    - { what: replace and a unique key, options: { uniqueKey: u, flow: { sequence: { key: s, mode: replace } } } }
    - { what: collect and a payload that is not an array, options: { flow: { sequence: { key: s, mode: collect, size: 2 } } } }
    - { what: a time limit above a day, options: { timeLimitMs: 86400001 } }
  steps:
    - enqueue: { queue: =q, payload: 1, options: $options }
      fails: INVALID_ARGUMENT|INVALID_VALUE|REQUIRED|TOO_LARGE
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }

- name: the callback of a batch cannot be merged into another job
  tags: [sdk]
  steps:
    - batches.create: { callback: { queue: =q, payload: 1, defined: { flow: { sequence: { key: s, mode: replace } } } } }
      fails: INVALID_VALUE

- name: "{what} of 0 is rejected instead of meaning no limit"
  tags: [sdk]
  each: [{ what: an expiry, options: { expireAfterMs: 0 } }, { what: a time limit, options: { timeLimitMs: 0 } }]
  steps:
    - enqueue: { queue: =q, payload: 1, options: $options }
      fails: INVALID_ARGUMENT|INVALID_VALUE
