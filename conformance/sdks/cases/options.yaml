# An SDK offers each option of the API, and drops none.
- name: "the option {option} can be {value}"
  tags: [sdk]
  each:
    - { option: backoff, value: exponential }
    - { option: backoff, value: full_jitter }
    - { option: backoff, value: equal_jitter }
    - { option: priority, value: "3" }
    - { option: priority, value: "9" }
  steps:
    - enqueue: { queue: =q, payload: 1, options: { $option: $value } }
      as: job
    - job: { id: $job.id }
      gives: { $option: $value }

- name: a fetched job has the options that handlers get, also in a worker
  tags: [sdk]
  steps:
    - &urgent
      enqueue: { queue: =q, payload: 1, options: &forHandlers { priority: high, timeLimitMs: 60000 } }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [*forHandlers] }
    - *urgent
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - event: { event: started, worker: =w }
      gives: { job: *forHandlers }

- name: a job keeps its callback URL
  tags: [sdk]
  steps:
    - enqueue: { queue: =q, payload: 1, options: { callbackUrl: "https://example.com/done" } }
      as: job
    - rest: { path: "jobs/${job.id}" }
      gives: { json: { callback_url: "https://example.com/done" } }

- name: an acknowledgement can carry artifacts
  tags: [sdk]
  steps:
    - make: { queue: =q, is: active }
      as: job
    - ack: { id: $job.id, fence: $job.fence, artifacts: [{ name: report, url: "https://example.com/report.pdf" }] }
    - rest: { path: "jobs/${job.id}" }
      gives: { json: { artifacts: [{ name: report, url: "https://example.com/report.pdf" }] } }

- name: the callback of a batch has the options of its definition
  tags: [sdk]
  steps:
    - enqueueBatch: { jobs: [{ queue: =q, payload: 1 }], callback: { queue: =next, payload: 2, defined: &defined { maxAttempts: 9, priority: high, tags: { team: a } } } }
      as: batch
    - cancel: { id: $batch.jobs.0.id }
    - &fetch
      fetch: { queues: [=next] }
      as: got
    - &hasOptions
      job: { id: $got.jobs.0.id }
      gives: *defined

- name: the callback of an open batch has the options of its definition
  tags: [sdk]
  steps:
    - batches.create: { callback: { queue: =next, payload: 2, defined: *defined } }
      as: batch
    - enqueue: { queue: =q, payload: 1, options: { batchId: $batch.batchId } }
      as: job
    - batches.seal: { batchId: $batch.batchId }
    - cancel: { id: $job.id }
    - *fetch
    - *hasOptions
