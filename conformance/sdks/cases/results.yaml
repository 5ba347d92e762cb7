# Waiting for a job's result. `answer` takes the wait that has begun last.
- name: each caller gets the outcome of its own job, also if it joins while others wait
  tags: [sdk]
  steps:
    - enqueueMany: { jobs: [{ queue: =slow, payload: 1 }, { queue: =gone, payload: 2 }] }
      as: many
    - begin: { verb: finished, id: $many.jobs.0.id }
    - begin: { verb: finished, id: $many.jobs.1.id }
    - { metric: { name: corvo_awaited_jobs }, gives: { value: 2..9999 }, eventually: true }
    - work: { worker: =w, handlers: [{ queue: =q, echo: true }] }
    # A caller that had to wait for an open request would need ten seconds.
    - { call: { queue: =q, payload: { n: 3 }, timeoutMs: 9000 }, gives: { value: { n: 3 } } }
    - { call: { queue: =q, payload: { n: 4 }, timeoutMs: 9000 }, gives: { value: { n: 4 } } }
    - { call: { queue: =slow, payload: 5, timeoutMs: 50 }, fails: TIMEOUT }
    - { finished: { id: job_18a2b3c4d5e6f7080000000001 }, fails: NOT_FOUND }
    - { finished: { id: "not an ID" }, fails: NOT_FOUND }
    - delete: { id: $many.jobs.1.id }
    - { answer: {}, fails: NOT_FOUND }
    - cancel: { id: $many.jobs.0.id }
    - { answer: {}, gives: { id: $many.jobs.0.id, state: cancelled } }

- name: a key with the role worker can wait, and an unknown key cannot
  tags: [sdk]
  steps:
    - { make: { queue: =q, is: dead }, as: job }
    - { key: { role: worker }, as: key }
    - connect: { client: other, apiKey: $key }
    - { finished: { client: other, id: $job.id }, gives: { state: dead } }
    - { key: { role: worker, is: unknown }, as: key }
    - connect: { client: other, apiKey: $key }
    - { finished: { client: other, id: $job.id }, fails: UNAUTHENTICATED }

- name: a wait outlasts an outage that is longer than the client's tries
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - connect: { client: hasty, tries: 1 }
    - begin: { verb: finished, client: hasty, id: $job.id }
    - { metric: { name: corvo_awaited_jobs }, gives: { value: 1..9999 }, eventually: true }
    - net: { down: true, forMs: 300 }
    - cancel: { id: $job.id }
    - { answer: {}, gives: { state: cancelled } }

- name: more callers can wait than one request takes
  tags: [sdk]
  steps:
    - { flood: { queue: =q, count: 1001 }, as: jobs }
    - beginWaits: $jobs.ids
    - { metric: { name: corvo_awaited_jobs }, gives: { value: 1001..9999 }, eventually: true }
    - rest: { path: jobs/bulk, body: { action: cancel, job_ids: $jobs.ids } }
    - { answer: {}, gives: { cancelled: 1001 } }

- name: a caller whose time is up learns the job's ID, state and last error
  tags: [sdk]
  steps:
    - deploy: { =q: [{ step: charge }, { throw: a bug }] }
    - { enqueue: { queue: =q, payload: 1, options: &once { maxAttempts: 1, uniqueKey: k } }, as: job }
    - reaches: parked
    - call: { queue: =q, payload: 1, options: *once, timeoutMs: 200 }
      fails: { reason: TIMEOUT, message: "/job_\\w+, which is still parked: .*a bug/" }
      eventually: true
