# Changing a job that has not started.
- name: a waiting job gets another time, priority and payload, until it has started
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: { n: 1 } }, as: job }
    - changeJob: { jobId: $job.id, delayMs: 5000, priority: high, payload: { n: 2 } }
      gives: { jobId: $job.id, queue: =q, state: scheduled }
    - { job: { id: $job.id }, as: changed }
    - { fetch: { queues: [=q], waitMs: 0 }, gives: { jobs: [] } }
    - advance: 5000
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ payload: { n: 2 }, priority: high, dueAt: $changed.scheduledAt }] }
    - { changeJob: { jobId: $job.id, priority: low }, fails: WRONG_STATE }

- name: a job is changed by either key, and keeps what the change leaves out
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1, options: { idempotencyKey: =k, uniqueKey: u, priority: high } }, as: job }
    - { enqueue: { queue: =other, payload: 1, options: { delayMs: 60000 } }, as: later }
    - { job: { id: $later.id }, as: plan }
    - { changeJob: { idempotencyKey: =k, scheduledAt: $plan.scheduledAt }, gives: { jobId: $job.id } }
    - { job: { id: $job.id }, gives: { state: scheduled, scheduledAt: $plan.scheduledAt, payload: 1, priority: high } }
    - { changeJob: { queue: =q, uniqueKey: u, delayMs: 0 }, gives: { state: pending } }
    - { changeJob: { queue: =q, uniqueKey: unknown, delayMs: 0 }, fails: NOT_FOUND }
    - { changeJob: { jobId: $job.id }, fails: REQUIRED }

- name: a change can set a payload that counts as false
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - changeJob: { jobId: $job.id, payload: 0 }
    - { job: { id: $job.id }, gives: { payload: 0 } }
