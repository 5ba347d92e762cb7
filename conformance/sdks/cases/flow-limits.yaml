# Concurrency and rate limits for each key.
- name: a full key does not hold up another key, and explain names who is using it
  steps:
    - limits.put: { name: =tenant, queues: [=q], concurrency: 2 }
    - flood: { queue: =q, count: { $scaled: [100, 100000] }, flow: { limits: [{ name: =tenant, key: a }] } }
      as: a
    - enqueue: { queue: =q, payload: b, options: { flow: { limits: { =tenant: { key: b } } } } }
      as: b
    - demand: { queues: [=q] }
      gives: { active: 0, runnable: 3, demand: 3 }
    - fetch: { queues: [=q], count: 10 }
      gives: { jobs: [{ id: $a.ids.0, flow: { limits: [{ name: =tenant, key: a }] } }, { id: $a.ids.1 }, { id: $b.id }] }
    - demand: { queues: [=q, =unknown] }
      gives: { active: 3, runnable: 0, demand: 3 }
    - explain: { id: $a.ids.2 }
      gives: { state: pending, reasons: { 0: { code: limit, name: =tenant, key: a, limit: 2, current: 2, jobIds: [$a.ids.0, $a.ids.1] } } }
    - logged: { verb: fetch, queues: [=q], waitMs: 100 }
      gives: { entries: 0, result: { jobs: [] } }
      eventually: true

- name: a rate of 10 per second with a burst of 3 starts 13 jobs in the first second
  steps:
    - limits.put: { name: =calls, queues: [=q], rate: 10, burst: 3 }
    - flood: { queue: =q, count: 100, flow: { limits: [{ name: =calls }] } }
    - &three
      fetch: { queues: [=q], count: 100 }
      gives: { jobs: [{ $times: 3 }] }
    - advance: 99
    - &nothing
      fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }
    - advance: 1
    - fetch: { queues: [=q], count: 100 }
      gives: { jobs: [{ payload: 3 }] }
    - advance: 300
    - *three
    - advance: 300
    - *three
    - advance: 300
    - *three
    - limits.get: { name: =calls }
      gives: { starts: 13, pending: 87 }

- name: "a real cost that is reported with {verb} corrects the debt"
  each: [{ verb: ack }, { verb: fail }, { verb: commit }]
  steps:
    - &tokens { limits.put: { name: =tokens, queues: [=q], rate: 60000, periodMs: 60000, burst: 1000 } }
    - &twoJobs
      enqueueMany: { jobs: [{ $times: 2, queue: =q, payload: $i, options: { maxAttempts: 1, flow: { limits: { =tokens: { cost: 5000 } } } } }] }
    - fetch: { queues: [=q], count: 2 }
      as: first
      gives: { jobs: [{ payload: 0 }] }
    - advance: 1000
    - do: { verb: $verb, id: $first.jobs.0.id, fence: $first.jobs.0.fence, error: "no", limits: [{ name: =tokens, cost: 2000 }] }
    - *nothing
    - advance: 1
    - fetch: { queues: [=q] }
      gives: { jobs: [{ payload: 1 }] }

- name: "a handler's charges add up and correct the debt when it {does}"
  each:
    - { does: returns, outcome: { return: 1 }, state: completed }
    - { does: throws, outcome: { throw: "no" }, state: dead }
  steps:
    - *tokens
    - *twoJobs
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - &started
      event: { event: started, worker: =w }
      as: run
    - advance: 1000
    - charge: { run: $run.run, limit: =tokens, cost: 1500 }
    - charge: { run: $run.run, limit: =tokens, cost: 500 }
    - charge: { run: $run.run, limit: other, cost: 1 }
      fails: INVALID_ARGUMENT
    - finish: { run: $run.run, outcome: $outcome }
    - limits.keys: { name: =tokens }
      gives: { keys: [{ state: rate_limited, opensAt: $now+1 }] }
      eventually: true
    - job: { id: $run.job.id }
      gives: { state: $state }
    - advance: 1
    - event: { event: started, worker: =w }
      gives: { job: { payload: 1, flow: { limits: [{ name: =tokens, cost: 5000 }] } } }

- name: a release with a pause closes only the job's key, and the job is first when the key opens
  steps:
    - &api { limits.put: { name: =api, queues: [=q], concurrency: 1 } }
    - &twoOfA
      enqueueMany: { jobs: [{ $times: 2, queue: =q, payload: $i, options: { flow: { limits: { =api: { key: a } } } } }] }
      as: a
    - fetch: { queues: [=q] }
      as: first
    - release: { id: $a.jobs.0.id, fence: "999999999999", limits: [{ name: =api, pauseMs: 86400000 }] }
      fails: STALE_FENCE
    - release: { id: $a.jobs.0.id, fence: $first.jobs.0.fence, limits: [{ name: =api, cost: 0, pauseMs: 30000 }] }
    - &oneOfB { enqueue: { queue: =q, payload: b, options: { flow: { limits: { =api: { key: b } } } } } }
    - fetch: { queues: [=q], count: 10 }
      gives: { jobs: [{ payload: b }] }
    - advance: 29999
    - *nothing
    - advance: 1
    - fetch: { queues: [=q], count: 10 }
      gives: { jobs: [{ id: $a.jobs.0.id, attempt: 1 }] }

- name: rateLimited pauses the job's key without using up an attempt
  steps:
    - *api
    - *twoOfA
    - &worker { work: { worker: =w, handlers: [{ queue: =q }] } }
    - *started
    - &rateLimited { finish: { run: $run.run, outcome: { rateLimited: { limit: =api, pauseMs: 30000 } } } }
    - &isPaused
      limits.keys: { name: =api, key: a }
      gives: { keys: [{ state: paused, opensAt: $now+30000, pending: 2 }] }
      eventually: true
    - *oneOfB
    - &startedB
      event: { event: started, worker: =w }
      gives: { job: { payload: b } }
    - advance: 29999
    - &stillWaits
      job: { id: $a.jobs.0.id }
      gives: { state: pending, attempt: 0 }
    - advance: 1
    - &startedAgain
      event: { event: started, worker: =w }
      gives: { job: { id: $a.jobs.0.id, attempt: 1 } }

- name: the pause of rateLimited outlasts a change of leader
  steps:
    - *api
    - *twoOfA
    - *worker
    - *started
    - *rateLimited
    - *isPaused
    - killLeader:
    - *oneOfB
    - *startedB
    - advance: 29999
    - *stillWaits
    - advance: 1
    - *startedAgain

- name: rateLimited for a limit that the job does not use fails the attempt
  steps:
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - *worker
    - *started
    - *rateLimited
    - job: { id: $job.id }
      gives: { state: retrying, errors: [{ error: "/api/" }] }
      eventually: true

- name: two queues that share a limit take turns
  steps:
    - &shared { limits.put: { name: =shared, queues: [=a, =b], concurrency: 1 } }
    - { flood: { queue: =a, count: 101, flow: { limits: [{ name: =shared }] } } }
    - { flood: { queue: =b, count: 101, flow: { limits: [{ name: =shared }] } } }
    - cycle: { queues: [=a, =b], times: 100 }
      gives: { queues: { =a: 40..60, =b: 40..60 } }

- name: the workers of two queues that share a limit take turns
  steps:
    - *shared
    - limits.pause: { name: =shared, key: "" }
    - { enqueueMany: { jobs: [{ $times: 100, queue: =a, payload: {}, options: { flow: { limits: { =shared: {} } } } }] } }
    - { enqueueMany: { jobs: [{ $times: 100, queue: =b, payload: {}, options: { flow: { limits: { =shared: {} } } } }] } }
    - work: { worker: =first, options: { concurrency: 1 }, handlers: [{ queue: =a, echo: true }] }
    - work: { worker: =second, options: { concurrency: 1 }, handlers: [{ queue: =b, echo: true }] }
    - metric: { name: corvo_fetch_waiters }
      gives: { value: 2..9 }
      eventually: true
    - limits.resume: { name: =shared, key: "" }
    - starts: 100
      gives: { queues: { =a: 40..60, =b: 40..60 } }

# The first job takes 5 s of the server's time, during which the rate would let the nine others be fetched. The clock then
# stands still, so all starts that follow are in the same second.
- name: fetching ahead does not defeat a rate limit
  steps:
    - limits.put: { name: =calls, queues: [=q], rate: 2 }
    - enqueueMany:
        jobs:
          - { queue: =q, payload: { wait: true }, options: &calls { flow: { limits: { =calls: {} } } } }
          - { $times: 9, queue: =q, payload: { n: $i }, options: *calls }
    - work: { worker: =w, options: { concurrency: 1, prefetch: 10 }, handlers: [{ queue: =q, echo: true }] }
    - *started
    - &second { advance: 1000 }
    - &moment { pause: 50 }
    - *second
    - *moment
    - *second
    - *moment
    - *second
    - *moment
    - *second
    - *moment
    - finish: { run: $run.run, outcome: { return: 1 } }
    - *started
    - pause: 300
    - taken: { event: started }
      gives: { count: 0..2 }
    - *second
    - *started

- name: one key can get its own capacity, and can be paused and resumed
  steps:
    - *api
    - *twoOfA
    - limits.setKey: { name: =api, key: a, concurrency: 2 }
      gives: { key: a, concurrency: 2, overridden: true }
    - limits.pause: { name: =api, key: a }
      gives: { state: paused }
    - *nothing
    - limits.resume: { name: =api, key: a }
    - fetch: { queues: [=q], count: 10 }
      gives: { jobs: [{ payload: 0 }, { payload: 1 }] }
    - limits.keys: { name: =api }
      gives: { keys: [{ key: a, state: full, unitsUsed: 2, holders: [{ jobId: $a.jobs.0.id }, { jobId: $a.jobs.1.id }] }] }
    - limits.delete: { name: =api }
      fails: WRONG_STATE

- name: a circuit breaker holds a key's jobs after a failure, and can be probed and reset
  steps:
    - limits.put: { name: =api, queues: [=q], concurrency: 1, breaker: true, breakerFailures: 1, breakerGiveUpMs: 60000 }
      gives: { breaker: true, breakerFailures: 1, breakerGiveUpMs: 60000 }
    - *twoOfA
    - fetch: { queues: [=q], count: 10 }
      as: first
    - fail: { id: $first.jobs.0.id, fence: $first.jobs.0.fence, error: refused }
    - limits.keys: { name: =api }
      gives: { keys: [{ key: a, state: tripped, breaker: { error: refused } }] }
    - limits.probe: { name: =api, key: a }
      gives: { state: tripped }
    - fetch: { queues: [=q], count: 10 }
      gives: { jobs: [{ payload: 1 }] }
    - limits.reset: { name: =api, key: a }
      gives: { state: full }

- name: a job that names an unknown limit is rejected
  steps:
    - enqueue: { queue: =q, payload: 1, options: { flow: { limits: { =missing: {} } } } }
      fails: { reason: NOT_FOUND, field: "flow.limits[0].name" }
    - *nothing
