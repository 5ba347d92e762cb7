# Failures. The transcript `fail.txt` has the delay of each kind of back-off.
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
