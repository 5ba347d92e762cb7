# Identifying a job by its key, and what a handler knows about its job.
- name: a job is read, signalled, cancelled, awaited, retried and deleted by its idempotency key
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1, options: { idempotencyKey: =k } }, as: job }
    - { job: { id: { idempotencyKey: =k } }, gives: { id: $job.id, idempotencyKey: =k } }
    - signalJob: { id: { idempotencyKey: =k }, name: paid, value: 1 }
    - { steps: { id: { idempotencyKey: =k } }, gives: { unreadSignals: [{ name: paid }] } }
    - cancel: { id: { idempotencyKey: =k } }
    - { finished: { id: { idempotencyKey: =k } }, gives: { id: $job.id, state: cancelled } }
    - retry: { id: { idempotencyKey: =k } }
    - { fetch: { queues: [=q], waitMs: 0 }, gives: { jobs: [{ id: $job.id, idempotencyKey: =k }] } }
    - delete: { id: { idempotencyKey: =k } }
    - { job: { id: { idempotencyKey: =k } }, fails: NOT_FOUND }
    - { enqueue: { queue: =q, payload: 2, options: { idempotencyKey: =k } }, gives: { duplicate: false } }

- name: a job is read, signalled, cancelled, awaited, retried and deleted by its unique key
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1, options: { uniqueKey: "a/é=%3D" } }, as: job }
    - { job: { id: { queue: =q, uniqueKey: "a/é=%3D" } }, gives: { id: $job.id, uniqueKey: "a/é=%3D" } }
    - signalJob: { id: { queue: =q, uniqueKey: "a/é=%3D" }, name: paid, value: 1 }
    - { steps: { id: { queue: =q, uniqueKey: "a/é=%3D" } }, gives: { unreadSignals: [{ name: paid }] } }
    - cancel: { id: { queue: =q, uniqueKey: "a/é=%3D" } }
    - { finished: { id: { queue: =q, uniqueKey: "a/é=%3D" } }, gives: { id: $job.id, state: cancelled } }
    - retry: { id: { queue: =q, uniqueKey: "a/é=%3D" } }
    - { fetch: { queues: [=q], waitMs: 0 }, gives: { jobs: [{ id: $job.id, uniqueKey: "a/é=%3D" }] } }
    - delete: { id: { queue: =q, uniqueKey: "a/é=%3D" } }
    - { job: { id: { queue: =q, uniqueKey: "a/é=%3D" } }, fails: NOT_FOUND }
    - { enqueue: { queue: =q, payload: 2, options: { uniqueKey: "a/é=%3D" } }, gives: { duplicate: false } }

- name: a reference by key can have a queue whose name contains the separator
  tags: [sdk]
  steps:
    - { enqueue: { queue: "keys=%3D", payload: 1, options: { uniqueKey: =k } }, as: job }
    - { job: { id: { queue: "keys=%3D", uniqueKey: =k } }, gives: { id: $job.id } }
    - delete: { id: $job.id }

- name: a call by key is rejected if the key or its list of states is empty
  tags: [sdk]
  steps:
    - { cancel: { id: { idempotencyKey: "" } }, fails: INVALID_VALUE }
    - { job: { id: { queue: =q, uniqueKey: "" } }, fails: INVALID_VALUE }
    - { retry: { id: { idempotencyKey: =k }, ifState: [] }, fails: INVALID_ARGUMENT }

- name: an enqueue is rejected if its key is empty
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1, options: { uniqueKey: "" } }, fails: INVALID_ARGUMENT }
    - { enqueue: { queue: =q, payload: 1, options: { idempotencyKey: "" } }, fails: INVALID_ARGUMENT }

- name: a delivery has the times of the enqueue and of the first plan, also in a retry
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1, options: { delayMs: 5000 } }, as: job }
    - { job: { id: $job.id }, as: first }
    - advance: 60000
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ enqueuedAt: $first.createdAt, dueAt: $first.scheduledAt }] }
      as: got
    - fail: { id: $job.id, fence: $got.jobs.0.fence, error: again }
    - advance: 60000
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ attempt: 2, enqueuedAt: $first.createdAt, dueAt: $first.scheduledAt }] }

- name: a delivery has its batch, and without a delay it was due at its enqueue
  tags: [sdk]
  steps:
    - { enqueueBatch: { jobs: [{ queue: =q, payload: 1 }] }, as: batch }
    - { job: { id: $batch.jobs.0.id }, as: job }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ batch: { id: $batch.batchId }, dueAt: $job.createdAt }] }

- name: an empty list adds nothing, and an empty batch runs its callback at once
  tags: [sdk]
  steps:
    - { enqueueMany: { jobs: [] }, gives: { jobs: [] } }
    - { enqueueBatch: { jobs: [], callback: { queue: =after, payload: 1 } }, as: batch }
    - fetch: { queues: [=after], waitMs: 0 }
      gives: { jobs: [{ batch: { id: $batch.batchId, counts: { total: 0 } } }] }

- name: the callback of a batch gets the batch's counters
  tags: [sdk]
  steps:
    - enqueueBatch:
        jobs: [{ queue: =q, payload: 1 }, { queue: =q, payload: 2, options: { maxAttempts: 1 } }]
        callback: { queue: =after, payload: 1 }
      as: batch
    - { fetch: { queues: [=q], count: 2, waitMs: 0 }, as: got }
    - ack: { id: $got.jobs.0.id, fence: $got.jobs.0.fence }
    - fail: { id: $got.jobs.1.id, fence: $got.jobs.1.fence, error: broken }
    - fetch: { queues: [=after], waitMs: 0 }
      gives: { jobs: [{ batch: { id: $batch.batchId, counts: { total: 2, succeeded: 1, failed: 1 } } }] }

- name: an ID that only looks like a reference by key finds no job
  tags: [sdk]
  steps:
    - { enqueue: { queue: guessable, payload: 1, options: { uniqueKey: order-7 } }, as: job }
    - { job: { id: "unique:guessable=order-7" }, fails: NOT_FOUND }
    - { cancel: { id: "unique:guessable=order-7" }, fails: NOT_FOUND }
    - { job: { id: { queue: guessable, uniqueKey: order-7 } }, gives: { id: $job.id, state: pending } }
