# Queues and their limits.
- name: a paused queue hands out nothing, and goes on with everything else
  steps:
    - make: { queue: =q, is: active }
      as: job
    - pauseQueue: { queue: =q }
    - enqueue: { queue: =q, payload: 2 }
    - ack: { id: $job.id, fence: $job.fence }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }
    - queue: { queue: =q }
      gives: { paused: true, pending: 1, completed: 1 }
    - resumeQueue: { queue: =q }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ payload: 2 }] }

- name: without its throttle a queue hands out everything
  steps:
    - enqueueMany: { jobs: [{ queue: =q, payload: 1 }, { queue: =q, payload: 2 }] }
    - setThrottle: { queue: =q, rate: 1, windowMs: 60000 }
    - removeThrottle: { queue: =q }
    - fetch: { queues: [=q], count: 9, waitMs: 0 }
      gives: { jobs: [{}, {}] }

- name: a full queue refuses jobs until there is room
  steps:
    - enqueue: { queue: =q, payload: 1 }
    - setDepthLimit: { queue: =q, max: 1 }
    - connect: { client: once, tries: 1 }
    - enqueue: { client: once, queue: =q, payload: 2 }
      fails: QUEUE_FULL
    - fetch: { queues: [=q], waitMs: 0 }
    - enqueue: { queue: =q, payload: 2 }

- name: "clearing a queue {what} jobs that are {is}"
  each:
    - { is: pending, what: deletes, gives: [] }
    - { is: scheduled, what: deletes, gives: [] }
    - { is: active, what: keeps, gives: [$any] }
    - { is: held, what: keeps, gives: [$any] }
    - { is: retrying, what: keeps, gives: [$any] }
    - { is: completed, what: keeps, gives: [$any] }
    - { is: dead, what: keeps, gives: [$any] }
    - { is: cancelled, what: keeps, gives: [$any] }
  steps:
    - make: { queue: =q, is: $is }
      as: job
    - clearQueue: { queue: =q }
    - search: { filter: { queue: =q } }
      gives: { ids: $gives }
      eventually: true

- name: a destroyed queue is gone with everything in it
  steps:
    - make: { queue: =q, is: completed }
      as: done
    - make: { queue: =q, is: active }
      as: job
    - destroyQueue: { queue: =q }
    - job: { id: $job.id }
      fails: NOT_FOUND
    - job: { id: $done.id }
      fails: NOT_FOUND
    - queue: { queue: =q }
      gives: { enqueued: 0 }

- name: a job that comes while a fetch waits is given to it
  steps:
    - enqueue: { queue: =q, payload: 1, options: { delayMs: 5000 } }
      as: job
    - advance: 5000
    - fetch: { queues: [=q], waitMs: 5000 }
      gives: { jobs: [{ id: $job.id }] }

- name: explain names the pause of a queue
  steps:
    - make: { queue: =q, is: pending }
      as: job
    - pauseQueue: { queue: =q }
    - explain: { id: $job.id }
      gives: { state: pending, reasons: { 0: { code: queue_paused } } }

- name: "explain of a job that is {is}"
  each: [{ is: scheduled, code: scheduled }, { is: retrying, code: retry_backoff }, { is: held, code: held }, { is: completed, code: finished }]
  steps:
    - make: { queue: =q, is: $is }
      as: job
    - explain: { id: $job.id }
      gives: { state: $is, reasons: { 0: { code: $code } } }
