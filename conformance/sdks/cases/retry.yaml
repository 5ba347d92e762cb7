# Failures and back-off.
- name: "{backoff} back-off of {base} ms, at most {max}: {waits}"
  each:
    - { backoff: fixed, base: 1000, max: 600000, waits: [1000, 1000, 1000] }
    - { backoff: fixed, base: 90000, max: 600000, waits: [90000, 90000, 90000] }
    - { backoff: linear, base: 1000, max: 600000, waits: [1000, 2000, 3000] }
    - { backoff: linear, base: 2500, max: 6000, waits: [2500, 5000, 6000] }
    - { backoff: exponential, base: 5000, max: 600000, waits: [5000, 10000, 20000] }
    - { backoff: exponential, base: 100, max: 250, waits: [100, 200, 250] }
    - { backoff: exponential, base: 1, max: 600000, waits: [1, 2, 4] }
    - { backoff: exponential, base: 600000, max: 600000, waits: [600000, 600000, 600000] }
    - { backoff: fixed, base: 5000, max: 1000, waits: [1000, 1000, 1000] }
  steps:
    - make: { queue: =q, is: retrying, options: { maxAttempts: 9, backoff: $backoff, backoffBaseMs: $base, backoffMaxMs: $max } }
      as: job
    - job: { id: $job.id }
      gives: { state: retrying, scheduledAt: $now+waits.0 }
    - advance: { ms: $waits.0, less: 1 }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }
    - advance: 1
    - fetch: { queues: [=q], waitMs: 0 }
      as: second
      gives: { jobs: [{ id: $job.id, attempt: 2 }] }
    - fail: { id: $job.id, fence: $second.jobs.0.fence, error: again }
    - job: { id: $job.id }
      gives: { scheduledAt: $now+waits.1 }
    - advance: $waits.1
    - fetch: { queues: [=q], waitMs: 0 }
      as: third
      gives: { jobs: [{ id: $job.id, attempt: 3 }] }
    - fail: { id: $job.id, fence: $third.jobs.0.fence, error: and again }
    - job: { id: $job.id }
      gives: { scheduledAt: $now+waits.2 }

- name: without back-off the next attempt comes at once
  steps:
    - make: { queue: =q, is: retrying, options: { backoff: none } }
      as: job
    - advance: 0
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ id: $job.id, attempt: 2 }] }

- name: "maxAttempts {max}: after the first failure {left} are left"
  each:
    - { max: 0, left: 0, status: dead }
    - { max: 1, left: 0, status: dead }
    - { max: 2, left: 1, status: retrying }
    - { max: 3, left: 2, status: retrying }
    - { max: 1000000, left: 999999, status: retrying }
  steps:
    - make: { queue: =q, is: active, options: { maxAttempts: $max } }
      as: job
    - fail: { id: $job.id, fence: $job.fence, error: broken }
      gives: { status: $status, attemptsRemaining: $left }
    - job: { id: $job.id }
      gives: { state: $status, attempt: 1, failedAt: $now, errors: [{ attempt: 1, error: broken }] }

- name: "a failure can name its own time: {after} ms"
  each: [{ after: 1 }, { after: 700 }, { after: 3600000 }]
  steps:
    - make: { queue: =q, is: active, options: { backoff: fixed, backoffBaseMs: 60000 } }
      as: job
    - fail: { id: $job.id, fence: $job.fence, error: limited, retryAfterMs: $after }
      gives: { status: retrying }
    - job: { id: $job.id }
      gives: { state: retrying, scheduledAt: $now+after }
    - advance: $after
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ id: $job.id, attempt: 2 }] }

- name: a final failure ends the job with attempts left
  steps:
    - make: { queue: =q, is: active, options: { maxAttempts: 9 } }
      as: job
    - fail: { id: $job.id, fence: $job.fence, error: declined, final: true }
      gives: { status: dead }
    - job: { id: $job.id }
      gives: { state: dead, attempt: 1, errors: [{ error: declined }] }

- name: the checkpoint and the payload survive a failure
  steps:
    - make: { queue: =q, is: active, payload: { n: 1 }, options: { backoff: none } }
      as: job
    - heartbeat: { jobs: { $job.id: { fence: $job.fence, checkpoint: { page: 7 } } } }
    - fail: { id: $job.id, fence: $job.fence, error: no }
    - advance: 0
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ payload: { n: 1 }, checkpoint: { page: 7 }, attempt: 2 }] }

- name: errors are kept in the order of their attempts
  steps:
    - make: { queue: =q, is: active, options: { backoff: none, maxAttempts: 2 } }
      as: job
    - fail: { id: $job.id, fence: $job.fence, error: one }
    - advance: 0
    - fetch: { queues: [=q], waitMs: 0 }
      as: next
    - fail: { id: $job.id, fence: $next.jobs.0.fence, error: two }
      gives: { status: dead }
    - job: { id: $job.id }
      gives: { errors: [{ attempt: 1, error: one }, { attempt: 2, error: two }] }
