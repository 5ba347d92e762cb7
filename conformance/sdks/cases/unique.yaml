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
