# Single enqueues that are made at the same time share a frame, but each caller gets its own outcome.

# The first step repeats until an enqueue is a frame on an open stream.
- name: a hundred single enqueues need few frames, and each caller gets its own job
  tags: [streams]
  steps:
    - route: { verb: enqueue, queue: =warm, payload: 0 }
      gives: { frames: $any, requests: 0 }
      eventually: true
    # A threaded SDK may send a few alone before the others have arrived, so this is tried again.
    - route: { verb: enqueueEach, jobs: [{ $times: 100, queue: =warm, payload: $i }] }
      gives: { frames: 1..50 }
      eventually: true
    - enqueueEach: { jobs: [{ $times: 100, queue: =q, payload: { n: $i } }] }
      as: each
    - job: { id: $each.outcomes.1.id }
      gives: { payload: { n: 1 } }
    - job: { id: $each.outcomes.57.id }
      gives: { payload: { n: 57 } }
    - job: { id: $each.outcomes.99.id }
      gives: { payload: { n: 99 } }
    - queue: { queue: =q }
      gives: { pending: 100 }

- name: "an enqueue that {what} fails alone"
  each:
    - { what: depends on an unknown job, bad: { queue: =q, payload: 0, options: { dependsOn: [job_00000000000000000000000000] } }, error: { reason: NOT_FOUND, field: "depends_on[0]" } }
    - { what: finds its queue full, bad: { queue: =full, payload: 0 }, error: { reason: QUEUE_FULL } }
    - { what: has an invalid option, bad: { queue: =q, payload: 0, options: { callbackUrl: not a URL } }, error: { reason: /INVALID/ } }
    - { what: is too large, bad: { queue: =q, payload: $long:4100000 }, error: { message: /large|limit|exceeds/ } }
  steps:
    - enqueue: { queue: =full, payload: 1 }
    - setDepthLimit: { queue: =full, max: 1 }
    - connect: { client: app, tries: 1 }
    - enqueue: { client: app, queue: =warm, payload: 1 }
    - enqueueEach: { client: app, jobs: [{ $times: 5, queue: =q, payload: 1 }, $bad, { $times: 5, queue: =q, payload: 2 }] }
      gives: { outcomes: [{ $times: 5, id: $any }, { id: null, error: $error }, { $times: 5, id: $any }] }
    - queue: { queue: =q }
      gives: { pending: 10 }

- name: "a caller that {what} does not disturb the others"
  each:
    - { what: runs out of time, impatient: { queue: =other, payload: 0, requestTimeoutMs: 50 }, reason: TIMEOUT }
    - { what: aborts, impatient: { queue: =other, payload: 0, abortAfterMs: 50 }, reason: ABORTED }
  steps:
    - enqueue: { queue: =warm, payload: 0 }
    - net: { delayMs: 300 }
    - enqueueEach: { jobs: [$impatient, { $times: 5, queue: =q, payload: 1 }, $impatient, { $times: 5, queue: =q, payload: 2 }] }
      gives: { outcomes: [{ error: { reason: $reason } }, { $times: 5, id: $any }, { error: { reason: $reason } }, { $times: 5, id: $any }] }
    - net: {}
    - queue: { queue: =q }
      gives: { pending: 10 }

- name: "enqueues with the same {option} make one job, also when they share a frame"
  each: [{ option: requestId }, { option: idempotencyKey }, { option: uniqueKey }]
  steps:
    - enqueue: { queue: =warm, payload: 0 }
    - enqueueEach: { jobs: [{ $times: 5, queue: =q, payload: 1, options: { $option: =key } }] }
      as: each
      gives: { outcomes: [{ $times: 5, id: $each.outcomes.0.id }] }
    - enqueue: { queue: =q, payload: 1, options: { $option: =key } }
      gives: { id: $each.outcomes.0.id }
    - fetch: { queues: [=q], count: 9 }
      gives: { jobs: [{ id: $each.outcomes.0.id }] }

- name: each job is added once when the answer to a shared frame is lost
  steps:
    - enqueue: { queue: =warm, payload: 0 }
    - net: { halfOpen: true }
    - begin: { verb: enqueueEach, jobs: [{ $times: 20, queue: =q, payload: $i }] }
    - stored: { queue: =q }
    - net: {}
    - answer:
      gives: { outcomes: [{ $times: 20, id: $any, duplicate: false }] }
    - queue: { queue: =q }
      gives: { pending: 20 }
