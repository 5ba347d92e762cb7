# Unique keys.
- name: "while the holder is {is}, another one is its duplicate"
  each: [{ is: pending }, { is: active }, { is: held }, { is: scheduled }, { is: retrying }]
  steps:
    - make: { queue: =q, is: $is, options: { uniqueKey: k } }
      as: job
    - enqueue: { queue: =q, payload: 2, options: { uniqueKey: k } }
      gives: { id: $job.id, duplicate: true }
    - advance: 7200000
    - job: { id: $job.id }
      gives: { uniqueKey: k }

- name: "the key is free once the holder is {is}"
  each: [{ is: completed }, { is: dead }, { is: cancelled }]
  steps:
    - make: { queue: =q, is: $is, options: { uniqueKey: k } }
      as: job
    - enqueue: { queue: =q, payload: 2, options: { uniqueKey: k } }
      gives: { duplicate: false }

- name: the key is free after the holder was deleted
  steps:
    - make: { queue: =q, is: pending, options: { uniqueKey: k } }
      as: job
    - delete: { id: $job.id }
    - enqueue: { queue: =q, payload: 2, options: { uniqueKey: k } }
      gives: { duplicate: false }

- name: the key is free after the holder was rejected
  steps:
    - make: { queue: =q, is: held, options: { uniqueKey: k } }
      as: job
    - reject: { id: $job.id }
    - enqueue: { queue: =q, payload: 2, options: { uniqueKey: k } }
      gives: { duplicate: false }

- name: the key is free after the holder expired
  steps:
    - make: { queue: =q, is: pending, options: { uniqueKey: k, expireAfterMs: 1000 } }
    - advance: 1001
    - enqueue: { queue: =q, payload: 2, options: { uniqueKey: k } }
      gives: { duplicate: false }

- name: the key is free after its queue was cleared
  steps:
    - make: { queue: =q, is: pending, options: { uniqueKey: k } }
    - clearQueue: { queue: =q }
    - enqueue: { queue: =q, payload: 2, options: { uniqueKey: k } }
      gives: { duplicate: false }

- name: "a period of {seconds} s holds the key after success, to the millisecond"
  each: [{ seconds: 1, ms: 1000 }, { seconds: 60, ms: 60000 }, { seconds: 86400, ms: 86400000 }]
  steps:
    - make: { queue: =q, is: completed, options: { uniqueKey: k, uniquePeriodSeconds: $seconds } }
      as: job
    - advance: { ms: $ms, less: 1 }
    - enqueue: { queue: =q, payload: 2, options: { uniqueKey: k } }
      gives: { id: $job.id, duplicate: true }
    - advance: 2
    - enqueue: { queue: =q, payload: 2, options: { uniqueKey: k } }
      gives: { duplicate: false }

- name: a key belongs to its queue
  steps:
    - enqueue: { queue: =a, payload: 1, options: { uniqueKey: k } }
    - enqueue: { queue: =b, payload: 1, options: { uniqueKey: k } }
      gives: { duplicate: false }

- name: within a list the second one is the duplicate of the first
  steps:
    - enqueueMany:
        jobs: [{ queue: =q, payload: 1, options: { uniqueKey: k } }, { queue: =q, payload: 2, options: { uniqueKey: k } }]
      as: many
      gives: { jobs: [{ duplicate: false }, { duplicate: true }] }
    - job: { id: $many.jobs.1.id }
      gives: { payload: 1 }

- name: a finished job cannot run again while another one holds its key
  steps:
    - make: { queue: =q, is: dead, options: { uniqueKey: k } }
      as: job
    - enqueue: { queue: =q, payload: 2, options: { uniqueKey: k } }
    - retry: { id: $job.id }
      fails: ALREADY_EXISTS
