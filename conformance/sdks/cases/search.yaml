# Search, bulk actions, events.
- name: "search by {what} finds the right job"
  each:
    - { what: a number at full precision, one: { id: "9007199254740993" }, two: { id: "9007199254740992" }, filter: { payloadJq: '.id == "9007199254740993"' } }
    - { what: text with an underscore, one: { k: order_1 }, two: { k: order-1 }, filter: { payloadContains: order_1 } }
    - { what: text with a percent sign, one: { k: 5% }, two: { k: 50 }, filter: { payloadContains: "5%" } }
    - { what: text with a letter of two bytes, one: { k: Zuñiga }, two: { k: Zuniga }, filter: { payloadContains: Zuñiga } }
    - { what: text with a slash, one: { k: "https://a/b" }, two: { k: "https:a" }, filter: { payloadContains: "https://a" } }
  steps:
    - enqueue: { queue: =q, payload: $one }
      as: one
    - enqueue: { queue: =q, payload: $two }
    - do: { verb: search, filter: $filter }
    - bulk: { action: cancel, expectedCount: 1, filter: { queue: =q, payloadContains: $filter.payloadContains, payloadJq: $filter.payloadJq } }
      gives: { affected: 1 }
    - job: { id: $one.id }
      gives: { state: cancelled }

- name: an SDK does not count the jobs of a filter by itself
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - { bulk: { action: delete, filter: { queue: =q } }, fails: REQUIRED }
    - { bulk: { action: delete, filter: { queue: =q }, expectedCount: 0 }, fails: SCOPE_CHANGED }
    - { bulk: { action: delete, filter: { queue: =q }, expectedCount: 2 }, fails: SCOPE_CHANGED }
    - { bulk: { action: delete, ids: [$job.id], expectedCount: 0 }, fails: SCOPE_CHANGED }
    - { bulk: { action: delete, filter: { queue: =unused }, expectedCount: 0 }, gives: { affected: 0 } }
    - { job: { id: $job.id }, gives: { state: pending } }

- name: a search goes through all pages
  tags: [sdk]
  steps:
    - { flood: { queue: =q, count: 250 }, as: jobs }
    - { search: { filter: { queue: =q } }, gives: { ids: { length: 250, 249: $jobs.ids.0 } }, eventually: true }

- name: "search finds jobs that are {is}"
  each: [{ is: pending }, { is: active }, { is: held }, { is: scheduled }, { is: retrying }, { is: completed }, { is: dead }, { is: cancelled }]
  steps:
    - make: { queue: =q, is: $is }
      as: job
    - search: { filter: { queue: =q, state: [$is] } }
      gives: { ids: [$job.id] }
      eventually: true

- name: "bulk {action} of jobs that are {is}"
  each:
    - { action: cancel, is: pending, then: cancelled }
    - { action: hold, is: pending, then: held }
    - { action: approve, is: held, then: pending }
    - { action: reject, is: held, then: dead }
    - { action: retry, is: dead, then: pending }
    - { action: requeue, is: dead, then: pending }
  steps:
    - make: { queue: =a, is: $is }
      as: one
    - make: { queue: =b, is: $is }
      as: two
    - make: { queue: =c, is: active }
      as: other
    - bulk: { action: $action, ids: [$one.id, $two.id, job_18000000000000000000000001] }
      gives: { affected: 2 }
    - job: { id: $two.id }
      gives: { state: $then }

- name: a requeued job has no new attempts
  steps:
    - make: { queue: =q, is: dead }
      as: job
    - bulk: { action: requeue, ids: [$job.id] }
    - fetch: { queues: [=q], waitMs: 0 }
      as: got
    - fail: { id: $job.id, fence: $got.jobs.0.fence, error: again }
      gives: { status: dead }

- name: an unknown bulk action is refused
  steps:
    - make: { queue: =q, is: pending }
      as: job
    - bulk: { action: explode, ids: [$job.id] }
      fails: INVALID_VALUE|INVALID_ARGUMENT

- name: the events of a job come in their order
  steps:
    - make: { queue: =q, is: active }
      as: job
    - ack: { id: $job.id, fence: $job.fence }
    - subscribe: { jobIds: [$job.id], count: 3 }
      gives: { events: [{ type: enqueued, queue: =q }, { type: started, attempt: 1 }, { type: completed }] }

- name: "the event of a job that was {is}"
  each: [{ is: held, type: held }, { is: cancelled, type: cancelled }, { is: dead, type: dead }]
  steps:
    - make: { queue: =q, is: $is }
      as: job
    - subscribe: { jobIds: [$job.id], types: [$type], count: 1 }
      gives: { events: [{ type: $type, jobId: $job.id }] }

- name: search finds a suspended job by the step at which it is waiting
  steps:
    - enqueue: { queue: =q, payload: order }
      as: job
    - work:
        worker: =w
        handlers:
          - { queue: =q, program: [{ sleep: remind-42, ms: 3600000 }] }
    - { search: { filter: { queue: =q, waitingStep: remind-42 } }, gives: { ids: [$job.id] }, eventually: true }
    - { search: { filter: { queue: =q, waitingStep: "remind-*", waitingFor: [sleep, race] } }, gives: { ids: [$job.id] } }
    - { search: { filter: { queue: =q, waitingStep: remind-43 } }, gives: { ids: [] } }
    - { search: { filter: { queue: =q, waitingFor: [signal] } }, gives: { ids: [] } }
    - { search: { filter: { queue: =q, waitingSinceAfter: "2001-01-01T00:00:00Z" } }, gives: { ids: [$job.id] } }
    - { search: { filter: { queue: =q, waitingSinceBefore: "2001-01-01T00:00:00Z" } }, gives: { ids: [] } }
