# Finding a job by its key, and what a handler knows about its job.
- name: a job is found by its keys until it is deleted
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1, options: { idempotencyKey: =k, uniqueKey: "a/é=%3D" } }, as: job }
    - { findJob: { idempotencyKey: =k }, gives: { id: $job.id, idempotencyKey: =k, payload: 1 } }
    - { fetch: { queues: [=q], waitMs: 0 }, gives: { jobs: [{ idempotencyKey: =k, uniqueKey: "a/é=%3D" }] } }
    - cancel: { id: $job.id }
    - { findJob: { queue: =q, uniqueKey: "a/é=%3D" }, gives: { id: $job.id, state: cancelled } }
    - delete: { id: $job.id }
    - { findJob: { idempotencyKey: =k }, fails: NOT_FOUND }

- name: a call is rejected if its key or its list of states is empty
  tags: [sdk]
  steps:
    - { findJob: { idempotencyKey: "" }, fails: INVALID_VALUE }
    - { findJob: { queue: =q, uniqueKey: "" }, fails: INVALID_VALUE }
    - { cancel: { id: job_18000000000000000000000001, ifState: [] }, fails: INVALID_ARGUMENT }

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

- name: a job's stable key is its ID, unless Corvo has created the job
  tags: [sdk]
  steps:
    - { enqueueBatch: { jobs: [{ queue: =q, payload: 1 }], callback: { queue: =after } }, as: batch }
    - { fetch: { queues: [=q], waitMs: 0 }, as: got }
    - work: { worker: =w, handlers: [{ queue: =after, echo: true }] }
    - { job: { id: $got.jobs.0.id }, gives: { stableKey: $got.jobs.0.id } }
    - { job: { id: $got.jobs.0.id }, gives: { id: $got.jobs.0.stableKey } }
    - ack: { id: $got.jobs.0.id, fence: $got.jobs.0.fence }
    - { event: { event: started }, as: started }
    - { job: { id: $started.job.id }, gives: { stableKey: $started.job.stableKey } }
