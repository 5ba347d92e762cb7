# Adding jobs.
- name: a job has the documented defaults
  steps:
    - enqueue: { queue: =q, payload: {} }
      as: job
      gives: { id: "/^job_[0-9a-f]{26}$/", duplicate: false }
    - job: { id: $job.id }
      gives:
        state: pending
        queue: =q
        priority: normal
        attempt: 0
        maxAttempts: 3
        backoff: equal_jitter
        backoffBaseMs: 5000
        backoffMaxMs: 600000
        createdAt: $now
        uniqueKey: null
        errors: []
        fence: null

- name: "the payload {payload} arrives as it was sent"
  each:
    - { payload: { to: ada, n: [1, 2.5, -3], deep: { a: { b: [{}] } } } }
    - { payload: [1, two, { three: 3 }] }
    - { payload: plain text }
    - { payload: 42 }
    - { payload: -0.125 }
    - { payload: true }
    - { payload: { empty: "", none: null, list: [] } }
    - { payload: { text: "Zuñiga 🦉 \"quoted\" \\ / \u2028 <&>" } }
    - { payload: { "key with spaces": 1, "": 2 } }
    - { payload: { big: 9007199254740991 } }
  steps:
    - enqueue: { queue: =q, payload: $payload }
      as: job
    - job: { id: $job.id }
      gives: { payload: $payload }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ id: $job.id, payload: $payload }] }

- name: "the priority {priority} is kept"
  each: [{ priority: critical }, { priority: high }, { priority: normal }]
  steps:
    - enqueue: { queue: =q, payload: 1, options: { priority: $priority } }
      as: job
    - job: { id: $job.id }
      gives: { priority: $priority }

- name: the priority low means 5
  steps:
    - enqueue: { queue: =q, payload: 1, options: { priority: low } }
      as: job
    - job: { id: $job.id }
      gives: { priority: "5" }

- name: critical jobs are fetched before high ones, those before normal ones
  steps:
    - enqueueMany:
        jobs:
          - { queue: =q, payload: 1 }
          - { queue: =q, payload: 2, options: { priority: high } }
          - { queue: =q, payload: 3, options: { priority: critical } }
          - { queue: =q, payload: 4, options: { priority: critical } }
          - { queue: =q, payload: 5 }
    - fetch: { queues: [=q], count: 5, waitMs: 0 }
      gives: { jobs: [{ payload: 3 }, { payload: 4 }, { payload: 2 }, { payload: 1 }, { payload: 5 }] }

- name: queues are asked in the order of the request
  steps:
    - enqueue: { queue: =a, payload: 1 }
    - enqueue: { queue: =b, payload: 2 }
    - fetch: { queues: [=b, =a], waitMs: 0 }
      gives: { jobs: [{ payload: 2 }] }

- name: "the option {name} is kept"
  each:
    - { name: tags, options: { tags: { team: a, n: 1 } }, gives: { tags: { team: a, n: 1 } } }
    - { name: parentId, options: { parentId: job_18000000000000000000000001 }, gives: { parentId: job_18000000000000000000000001 } }
    - { name: checkpoint, options: { checkpoint: { page: 7 } }, gives: { checkpoint: { page: 7 } } }
    - { name: maxAttempts, options: { maxAttempts: 7 }, gives: { maxAttempts: 7 } }
    - { name: backoff, options: { backoff: linear, backoffBaseMs: 1500, backoffMaxMs: 9000 }, gives: { backoff: linear, backoffBaseMs: 1500, backoffMaxMs: 9000 } }
    - { name: backoffBaseMs of an hour, options: { backoffBaseMs: 3600000 }, gives: { backoffBaseMs: 3600000, backoffMaxMs: 0 } }
    - { name: backoffBaseMs of 10 minutes, options: { backoffBaseMs: 600000 }, gives: { backoffMaxMs: 600000 } }
    - { name: backoffBaseMs with a maximum, options: { backoffBaseMs: 3600000, backoffMaxMs: 7200000 }, gives: { backoffMaxMs: 7200000 } }
    - { name: uniqueKey, options: { uniqueKey: k1 }, gives: { uniqueKey: k1 } }
    - { name: expireAfterMs, options: { expireAfterMs: 5000 }, gives: { expireAt: $now+5000 } }
    - { name: agent, options: { agent: { maxIterations: 4, maxCostUsd: 1.5 } }, gives: { agent: { iteration: 1 } } }
  steps:
    - enqueue: { queue: =q, payload: 1, options: $options }
      as: job
    - job: { id: $job.id }
      gives: $gives

- name: "{what} is refused, and nothing is added"
  each:
    - { what: a queue's name of 256 bytes, queue: $long:256, options: {}, reason: TOO_LARGE, field: queue }
    - { what: a unique key of 256 bytes, queue: =q, options: { uniqueKey: $long:256 }, reason: TOO_LARGE, field: unique_key }
    - { what: a request id of 129 bytes, queue: =q, options: { requestId: $long:129 }, reason: TOO_LARGE, field: request_id }
    - { what: more than a million attempts, queue: =q, options: { maxAttempts: 1000001 }, reason: "TOO_LARGE|INVALID_VALUE", field: max_retries }
    - { what: an open batch that does not exist, queue: =q, options: { batchId: batch_00000000000000000000000001 }, reason: NOT_FOUND, field: null }
    - { what: a dependency with a wrong id, queue: =q, options: { dependsOn: [nonsense] }, reason: INVALID_VALUE, field: null }
  steps:
    - enqueue: { queue: $queue, payload: 1, options: $options }
      fails: { reason: "$reason|INVALID_ARGUMENT", field: $field }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }

- name: a payload above 4 MB is refused
  steps:
    - enqueue: { queue: =q, payload: $long:3999999 }
      fails: PAYLOAD_TOO_LARGE
    - enqueue: { queue: =q, payload: $long:3999998 }

- name: a list is added whole or not at all
  steps:
    - enqueueMany: { jobs: [{ queue: =q, payload: 1 }, { queue: =q, payload: 2, options: { uniqueKey: $long:256 } }] }
      fails: TOO_LARGE|INVALID_ARGUMENT
    - fetch: { queues: [=q], count: 9, waitMs: 0 }
      gives: { jobs: [] }

- name: a list that is too long to be atomic is rejected
  steps:
    - enqueueMany: { jobs: [{ $times: 10001, queue: =q, payload: 1 }] }
      fails: TOO_LARGE
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }

- name: the answer for a list has the order of the list
  steps:
    - enqueueMany: { jobs: [{ queue: =a, payload: 1 }, { queue: =b, payload: 2 }, { queue: =a, payload: 3 }] }
      as: many
    - job: { id: $many.jobs.1.id }
      gives: { payload: 2, queue: =b }
    - job: { id: $many.jobs.2.id }
      gives: { payload: 3, queue: =a }

- name: a dry run says the same and adds nothing
  steps:
    - validate: { queue: =q, payload: 1 }
    - validate: { queue: =q, payload: 1, options: { uniqueKey: $long:256 } }
      fails: TOO_LARGE|INVALID_ARGUMENT
    - validate: { queue: =q, payload: 1, options: { batchId: batch_00000000000000000000000001 } }
      fails: NOT_FOUND
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }

# Repeated requests.
- name: a request id adds one job, however often it is sent
  steps:
    - enqueue: { queue: =q, payload: 1, options: { requestId: =r } }
      as: job
    - enqueue: { queue: =q, payload: 1, options: { requestId: =r } }
      gives: { id: $job.id, duplicate: false }
    - fetch: { queues: [=q], count: 9, waitMs: 0 }
      gives: { jobs: [{ id: $job.id }] }

- name: a request id with another request is refused
  steps:
    - enqueue: { queue: =q, payload: 1, options: { requestId: =r } }
    - enqueue: { queue: =q, payload: 2, options: { requestId: =r } }
      fails: REQUEST_ID_REUSED

- name: a request id is forgotten after an hour
  steps:
    - enqueue: { queue: =q, payload: 1, options: { requestId: =r } }
      as: job
    - advance: 3500000
    - enqueue: { queue: =q, payload: 1, options: { requestId: =r } }
      gives: { id: $job.id }
    - advance: 3600001
    - enqueue: { queue: =q, payload: 1, options: { requestId: =r } }
    - fetch: { queues: [=q], count: 9, waitMs: 0 }
      gives: { jobs: [{ id: $job.id }, { payload: 1 }] }

- name: a request id counts for a whole list
  steps:
    - enqueueMany: { requestId: =r, jobs: [{ queue: =q, payload: 1 }, { queue: =q, payload: 2 }] }
      as: many
    - enqueueMany: { requestId: =r, jobs: [{ queue: =q, payload: 1 }, { queue: =q, payload: 2 }] }
      gives: { jobs: [{ id: $many.jobs.0.id }, { id: $many.jobs.1.id }] }
