# Workers of the SDKs.
- name: "what a handler returns is the result: {value}"
  each: [{ value: { file: a.png, size: [1, 2] } }, { value: text }, { value: 42 }, { value: [1] }, { value: true }]
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: { n: 1 } }
      as: job
    - event: { event: started, worker: =w }
      as: run
      gives: { job: { id: $job.id, queue: =q, attempt: 1, payload: { n: 1 }, fence: "/^[1-9]/" } }
    - finish: { run: $run.run, outcome: { return: $value } }
    - job: { id: $job.id }
      gives: { state: completed, result: $value }
      eventually: true

- name: "a job whose result {what} is completed, and the job that depends on it runs"
  each:
    - { what: is above 4 MB, outcome: { return: "$long:4000000" }, why: "/4000002[^]*4000000/" }
    - { what: has no JSON form, outcome: { returnEdge: opaque }, why: $any }
    - { what: is NaN, outcome: { returnEdge: nan }, why: $any }
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - enqueue: { queue: =next, payload: 2, options: { dependsOn: [$job.id] } }
    - finish: { run: $run.run, outcome: $outcome }
    - finished: { id: $job.id }
      gives: { state: completed, attempt: 1, errors: [], result: null, resultError: $why }
    - fetch: { queues: [=next] }
      gives: { jobs: [{ payload: 2 }] }

- name: call fails when the result could not be stored
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - begin: { verb: call, queue: =q, payload: 1, timeoutMs: 60000 }
    - event: { event: started, worker: =w }
      as: run
    - finish: { run: $run.run, outcome: { returnEdge: opaque } }
    - answer:
      fails: RESULT_NOT_STORED

- name: a handler that returns a function has failed, because that work has not run
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - finish: { run: $run.run, outcome: { returnEdge: function } }
    - finished: { id: $job.id }
      gives: { state: dead }

- name: what a handler throws fails the attempt with its text
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1, options: { backoff: fixed, backoffBaseMs: 7000 } }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - finish: { run: $run.run, outcome: { throw: the disk is on fire } }
    - job: { id: $job.id }
      gives: { state: retrying, scheduledAt: $now+7000, errors: [{ attempt: 1, error: "/the disk is on fire/" }] }
      eventually: true
    - advance: 7000
    - event: { event: started, worker: =w }
      as: second
      gives: { job: { id: $job.id, attempt: 2 } }
    - finish: { run: $second.run, outcome: { return: 1 } }

- name: "the outcome {what}"
  each:
    - { what: retry at its own time, outcome: { retry: { afterMs: 2500, cause: limited } }, gives: { state: retrying, attempt: 1, scheduledAt: $now+2500, errors: [{ error: /limited/ }] } }
    - { what: snooze does not count the attempt, outcome: { snooze: { delayMs: 90000 } }, gives: { state: scheduled, attempt: 0, scheduledAt: $now+90000 } }
    - { what: discard ends the job, outcome: { discard: { cause: declined } }, gives: { state: dead, errors: [{ error: "/declined/" }] } }
    - { what: cancel ends the job without a failure, outcome: { cancel: { reason: obsolete } }, gives: { state: cancelled, errors: [], releaseReason: obsolete } }
  steps:
    - work: { worker: =w, options: { concurrency: 1, shutdownTimeoutMs: 20000 }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1, options: { maxAttempts: 5 } }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - finish: { run: $run.run, outcome: $outcome }
    - stop: { worker: =w }
    - event: { event: stopped, worker: =w }
    - job: { id: $job.id }
      gives: $gives

# Two workers have one ID if it is configured, or if their containers have one host name. Only the fence tells them apart.
- name: "a late {what} does not end the lease of another worker with the same ID"
  each:
    - { what: return, outcome: { return: late } }
    - { what: throw, outcome: { throw: late } }
    - { what: release, outcome: { release: {} } }
  steps:
    - work: { worker: =w, options: { workerId: =twin, concurrency: 1, shutdownTimeoutMs: 20000 }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1, options: { backoff: none } }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - advance: 60001
    - fetch: { queues: [=q], workerId: =twin }
      as: second
      gives: { jobs: [{ id: $job.id, attempt: 2 }] }
    - finish: { run: $run.run, outcome: $outcome }
    - stop: { worker: =w }
    - event: { event: stopped, worker: =w }
    - job: { id: $job.id }
      gives: { state: active, attempt: 2, fence: $second.jobs.0.fence, result: null }

- name: a released job starts again at once, as the same attempt
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1 }
    - event: { event: started, worker: =w }
      as: run
    - finish: { run: $run.run, outcome: { release: {} } }
    - event: { event: started, worker: =w }
      as: second
      gives: { job: { attempt: 1, releases: 1 } }
    - finish: { run: $second.run, outcome: { return: 1 } }

- name: "{what} from a handler reach the job"
  each:
    - { what: progress, verb: progress, value: { at: 5 }, gives: { progress: { at: 5 } } }
    - { what: checkpoints, verb: checkpoint, value: { at: 5 }, gives: { checkpoint: { at: 5 } } }
    - { what: numbers as checkpoints, verb: checkpoint, value: 5, gives: { checkpoint: 5 } }
    - { what: lists as checkpoints, verb: checkpoint, value: [a, b], gives: { checkpoint: [a, b] } }
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - do: { verb: $verb, run: $run.run, value: $value }
    - job: { id: $job.id }
      gives: $gives
    - finish: { run: $run.run, outcome: { return: 1 } }

- name: usage from a handler is charged
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - usage: { run: $run.run, usage: { costUsd: 0.5, model: m } }
    - job: { id: $job.id }
      gives: { costUsd: 0.5 }
    - finish: { run: $run.run, outcome: { return: 1 } }

- name: a commit of a handler adds jobs and ends the attempt
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - commit: { run: $run.run, keep: true, checkpoint: { page: 1 }, jobs: [{ queue: =more, payload: 1 }] }
      gives: { state: active }
    - commit: { run: $run.run, result: 7, jobs: [{ queue: =more, payload: 2 }] }
      gives: { state: completed }
    - finish: { run: $run.run, outcome: { return: ignored } }
    - event: { event: told, type: acked }
    - job: { id: $job.id }
      gives: { state: completed, result: 7, checkpoint: { page: 1 } }
    - fetch: { queues: [=more], count: 9, waitMs: 0 }
      gives: { jobs: [{ payload: 1 }, { payload: 2 }] }

- name: "a worker runs {concurrency} handlers at a time"
  each: [{ concurrency: 1, first: 1, next: 2 }, { concurrency: 2, first: 2, next: 3 }]
  steps:
    - enqueueMany: { jobs: [{ queue: =q, payload: 1 }, { queue: =q, payload: 2 }, { queue: =q, payload: 3 }] }
    - work: { worker: =w, options: { concurrency: $concurrency }, handlers: [{ queue: =q }] }
    - event: { event: started, worker: =w, job: { payload: $first } }
      as: run
    - queue: { queue: =q }
      gives: { active: $concurrency }
    - finish: { run: $run.run, outcome: { return: 1 } }
    - event: { event: started, worker: =w, job: { payload: $next } }

- name: a cancelled job cancels its handler
  steps:
    - work: { worker: =w, options: { leaseSeconds: 3 }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - cancel: { id: $job.id }
    - event: { event: cancelled, run: $run.run, reason: LEASE_LOST }
    - event: { event: told, type: asked_to_stop }
    - finish: { run: $run.run, outcome: { return: too late } }
    - job: { id: $job.id }
      gives: { state: cancelled, result: null }

- name: a handler that blocks its thread keeps its lease
  steps:
    - work: { worker: =w, options: { leaseSeconds: 3 }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - block: { run: $run.run }
    - advance: 2000
    - renewed: { id: $job.id, forMs: 3000 }
    - advance: 2000
    - unblock:
    - finish: { run: $run.run, outcome: { return: done } }
    - job: { id: $job.id }
      gives: { state: completed, attempt: 1 }
      eventually: true

- name: a worker that stops finishes what it has
  steps:
    - work: { worker: =w, options: { shutdownTimeoutMs: 20000 }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - stop: { worker: =w }
    - pause: 1000
    - noFetchWaits:
    - enqueue: { queue: =q, payload: 2 }
      as: other
    - finish: { run: $run.run, outcome: { return: 1 } }
    - event: { event: stopped, worker: =w }
      gives: { error: null }
    - job: { id: $job.id }
      gives: { state: completed }
    - job: { id: $other.id }
      gives: { state: pending, attempt: 0 }

- name: a job that is not finished in time goes back without a lost attempt
  steps:
    - work: { worker: =w, options: { shutdownTimeoutMs: 200 }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - stop: { worker: =w }
    - event: { event: cancelled, run: $run.run, reason: SHUTDOWN }
    - event: { event: told, type: given_up }
    - event: { event: told, type: released }
    - job: { id: $job.id }
      gives: { state: pending, attempt: 0, releases: 1, errors: [] }
      eventually: true
    - finish: { run: $run.run, outcome: { return: too late } }

- name: "a handler with {attempts} attempts that {does} when a shutdown has told it to stop leaves its job {state}"
  each:
    - { does: returns, outcome: { return: 2 rows }, attempts: 3, state: pending }
    - { does: returns, outcome: { return: 2 rows }, attempts: 1, state: dead }
    - { does: says that it is done, outcome: { done: { result: 100 rows } }, attempts: 3, state: completed }
  steps:
    - work: { worker: =w, options: { shutdownTimeoutMs: 1 }, handlers: [{ queue: =q }] }
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: $attempts } }, as: job }
    - { event: { event: started, worker: =w }, as: run }
    - stop: { worker: =w }
    - event: { event: cancelled, run: $run.run, reason: SHUTDOWN }
    - finish: { run: $run.run, outcome: $outcome }
    - event: { event: stopped, worker: =w }
    - { job: { id: $job.id }, gives: { state: $state } }

- name: "a shutdown leaves a job with a single attempt {state} after {what}"
  each:
    - { what: progress, verb: progress, value: { at: 5 }, state: dead, attempts: 1 }
    - { what: progress with a maximum of 0, verb: progress, value: { at: 5 }, state: dead, attempts: 0 }
    - { what: a checkpoint, verb: checkpoint, value: { at: 5 }, state: pending, attempts: 1 }
    - { what: a number as a checkpoint, verb: checkpoint, value: 5, state: pending, attempts: 1 }
  steps:
    - work: { worker: =w, options: { shutdownTimeoutMs: 1 }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1, options: { maxAttempts: $attempts } }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - do: { verb: $verb, run: $run.run, value: $value }
    - stop: { worker: =w }
    - event: { event: cancelled, run: $run.run, reason: SHUTDOWN }
    - job: { id: $job.id }
      gives: { state: $state }
      eventually: true
    - finish: { run: $run.run, outcome: { return: too late } }

- name: "a handler that {does} after its timeout leaves its job {state}"
  each:
    - { does: returns, outcome: { return: late }, state: completed }
    - { does: throws, outcome: { throw: aborted }, state: dead }
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, handlerTimeoutMs: 100 }] }
    - enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - event: { event: cancelled, run: $run.run, reason: TIMEOUT }
    - job: { id: $job.id }
      gives: { state: active }
    - finish: { run: $run.run, outcome: $outcome }
    - finished: { id: $job.id }
      gives: { state: $state, attempt: 1 }

# The worker has a free slot, so only the lease keeps the next handler from starting.
- name: "after {what}, the next handler starts when the first has ended"
  each:
    - { what: a time limit, verb: job, option: note, value: none, ms: 20001, reason: TIMEOUT, outcome: { throw: aborted }, next: 1 }
    - { what: a retry, verb: retry, option: ifState, value: [active], ms: 0, reason: LEASE_LOST, outcome: { return: late }, next: 1 }
    - { what: a cancellation, verb: cancel, option: force, value: false, ms: 0, reason: LEASE_LOST, outcome: { return: late }, next: 2 }
    - { what: a deletion, verb: delete, option: force, value: false, ms: 0, reason: LEASE_LOST, outcome: { throw: aborted }, next: 2 }
  steps:
    - setConcurrency: { queue: =q, max: 1 }
    - enqueue: { queue: =q, payload: 1, options: { backoff: none, timeLimitMs: 20000, flow: { sequence: { key: k } } } }
      as: job
    - enqueue: { queue: =q, payload: 2, options: { flow: { sequence: { key: k } } } }
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - event: { event: started, worker: =w }
      as: run
    - advance: $ms
    - do: { verb: $verb, id: $job.id, $option: $value }
    - event: { event: cancelled, run: $run.run }
      gives: { reason: $reason }
    - advance: 1000
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }
    - taken: { event: started }
      gives: { count: 0 }
    - finish: { run: $run.run, outcome: $outcome }
    - event: { event: started, worker: =w }
      as: second
      gives: { job: { payload: $next } }
    - finish: { run: $second.run, outcome: { return: 1 } }

- name: the server ends the lease of a handler that outlasts its worker's grace period
  steps:
    - work: { worker: =w, options: { concurrency: 1, stuckGraceMs: 15000 }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - retry: { id: $job.id, ifState: [active] }
    - event: { event: cancelled, run: $run.run }
    - advance: 14999
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }
    - advance: 2
    - fetch: { queues: [=q] }
      gives: { jobs: [{ id: $job.id }] }
    - finish: { run: $run.run, outcome: { return: too late } }

- name: an agent's handler goes on, asks and ends
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1, options: { agent: {} } }
      as: job
    - event: { event: started, worker: =w }
      as: one
    - finish: { run: $one.run, outcome: { continue: { checkpoint: [a], usage: { costUsd: 0.5 } } } }
    - event: { event: started, worker: =w }
      as: two
      gives: { job: { checkpoint: [a], agent: { iteration: 2, totalCostUsd: 0.5 } } }
    - finish: { run: $two.run, outcome: { hold: { reason: sure? } } }
    - job: { id: $job.id }
      gives: { state: held, holdReason: sure? }
      eventually: true
    - { subscribe: { jobIds: [$job.id], types: [held], count: 1 }, gives: { events: [{ reason: sure? }] } }
    - approve: { id: $job.id }
    - event: { event: started, worker: =w }
      as: three
    - finish: { run: $three.run, outcome: { done: { result: 9 } } }
    - job: { id: $job.id }
      gives: { state: completed, result: 9, costUsd: 0.5 }
      eventually: true

- name: "call gives back what the handler returned: {value}"
  each: [{ value: { sum: 5 } }, { value: text }]
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - begin: { verb: call, queue: =q, payload: [2, 3], timeoutMs: 60000 }
    - event: { event: started, worker: =w }
      as: run
      gives: { job: { payload: [2, 3] } }
    - finish: { run: $run.run, outcome: { return: $value } }
    - answer:
      gives: { value: $value }

- name: call fails when the last attempt has failed
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - begin: { verb: call, queue: =q, payload: 1, options: { maxAttempts: 1 }, timeoutMs: 60000 }
    - event: { event: started, worker: =w }
      as: run
    - finish: { run: $run.run, outcome: { throw: "no" } }
    - answer:
      fails: JOB_FAILED

- name: finished gives back the job with its result
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - finish: { run: $run.run, outcome: { return: { sum: 5 } } }
    - finished: { id: $job.id }
      gives: { state: completed, result: { sum: 5 } }

- name: "{verb} of a job that does not exist ends at once"
  each: [{ verb: finished }]
  steps:
    - do: { verb: $verb, id: job_18000000000000000000000001 }
      fails: NOT_FOUND

- name: progress that cannot be stored is dropped, but such a checkpoint is rejected
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - progress: { run: $run.run, value: { at: 5 } }
    - progress: { run: $run.run, value: 5 }
    - progress: { run: $run.run, edge: nan }
    - progress: { run: $run.run, value: { text: $long:2000000 } }
    - checkpoint: { run: $run.run, edge: nan }
      fails: INVALID_JSON|INVALID_ARGUMENT
    - job: { id: $job.id }
      gives: { state: active, progress: { at: 5 } }
    - finish: { run: $run.run, outcome: { return: 1 } }
    - finished: { id: $job.id }
      gives: { state: completed, attempt: 1 }

- name: explain says that the only worker is busy
  steps:
    - work: { worker: =w, options: { concurrency: 1 }, handlers: [{ queue: =q }] }
    - enqueueMany: { jobs: [{ queue: =q, payload: 1 }, { queue: =q, payload: 2 }] }
      as: added
    - event: { event: started, worker: =w }
      as: first
    - explain: { id: $added.jobs.1.id }
      gives: { reasons: [{ code: workers_busy }] }
      eventually: true
    - stop: { worker: =w }
    - finish: { run: $first.run, outcome: { return: 1 } }

- name: a queue name with a wildcard is rejected by handlers, fetches, settings and new jobs
  steps:
    - work: { worker: =w, handlers: [{ queue: "mail.*" }] }
      fails: INVALID_ARGUMENT
    - fetch: { queues: [=q, "mail.*"], waitMs: 0 }
      fails: INVALID_ARGUMENT
    - enqueue: { queue: "mail.*", payload: 1 }
      fails: INVALID_ARGUMENT
    - pauseQueue: { queue: "mail.*" }
      fails: INVALID_ARGUMENT
    - setConcurrency: { queue: "mail.*", max: 1 }
      fails: INVALID_ARGUMENT
    - setDepthLimit: { queue: "mail.*", max: 1 }
      fails: INVALID_ARGUMENT
    - setThrottle: { queue: "mail.*", rate: 1, windowMs: 1000 }
      fails: INVALID_ARGUMENT
    - budgets.set: { queue: "mail.*", dailyUsd: 1 }
      fails: INVALID_ARGUMENT

- name: a handler that crashes fails its attempt, and the worker goes on
  steps:
    - work: { worker: =w, options: { concurrency: 1 }, handlers: [{ queue: =q, echo: true }] }
    - enqueue: { queue: =q, payload: { wait: true }, options: { maxAttempts: 1 } }
      as: job
    - event: { event: started, worker: =w }
      as: run
    - finish: { run: $run.run, outcome: { crash: out of luck } }
    - call: { queue: =q, payload: { n: 1 } }
      gives: { value: { n: 1 } }
    - job: { id: $job.id }
      gives: { state: dead, errors: [{ error: /out of luck/ }] }
      eventually: true

- name: handlers that never return lose their slots, and fail the liveness check while they are as many as the slots
  steps:
    - freeAddress:
      as: health
    - work:
        worker: =w
        options: { concurrency: 2, stuckGraceMs: 200, health: $health.address }
        handlers: [{ queue: =stuck, handlerTimeoutMs: 100 }, { queue: =q, echo: true }]
    - &alive
      get: http://${health.address}/livez
      gives: { status: 200 }
      eventually: true
    - enqueueMany: { jobs: [{ $times: 2, queue: =stuck, payload: $i, options: { maxAttempts: 1 } }] }
    - event: { event: cancelled, worker: =w, reason: TIMEOUT }
      as: one
    - event: { event: cancelled, worker: =w, reason: TIMEOUT }
      as: two
    - get: http://${health.address}/livez
      gives: { status: 500..599 }
      eventually: true
    - event: { event: told, type: stuck }
    - { get: "http://${health.address}/metrics", gives: { text: /corvo_worker_stuck 2\n/ } }
    - enqueue: { queue: =q, payload: { n: 1 } }
    - event: { event: started, worker: =w, job: { queue: =q } }
    - finish: { run: $one.run, outcome: { return: late } }
    - *alive
    - finish: { run: $two.run, outcome: { return: late } }
    - queue: { queue: =stuck }
      gives: { dead: 2, completed: 0 }

- name: a burst of jobs is spread over the workers that wait
  steps:
    - noFetchWaits:
    - work: { worker: =a, options: { workerId: =a, concurrency: 10 }, handlers: [{ queue: =q }] }
    - work: { worker: =b, options: { workerId: =b, concurrency: 10 }, handlers: [{ queue: =q }] }
    - work: { worker: =c, options: { workerId: =c, concurrency: 10 }, handlers: [{ queue: =q }] }
    - metric: { name: corvo_fetch_waiters }
      gives: { value: 3 }
      eventually: true
    - enqueueMany: { jobs: [{ $times: 9, queue: =q, payload: $i }] }
    - event: { event: started, worker: =a }
    - event: { event: started, worker: =b }
    - event: { event: started, worker: =c }

# The server's clock stands still, so the fetch that is waiting for the first queue does not end by itself.
- name: a handler that is added to a running worker gets its first job at once
  steps:
    - noFetchWaits:
    - work: { worker: =w, options: { waitMs: 60000 }, handlers: [{ queue: =first }] }
    - metric: { name: corvo_fetch_waiters }
      gives: { value: 1 }
      eventually: true
    - enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }
      as: job
    - handle: { worker: =w, queue: =q }
    - event: { event: started, worker: =w, job: { id: $job.id, attempt: 1 } }
    - enqueue: { queue: =first, payload: 2, options: { maxAttempts: 1 } }
    - event: { event: started, worker: =w, job: { queue: =first, attempt: 1 } }

# The runner would round the number itself, so it sends and reads the JSON as text.
- name: a large integer reaches a handler with all its digits, or the attempt fails
  steps:
    - enqueue: { queue: =q, payload: {} }
      as: first
    - job: { id: $first.id }
      as: known
    - rest: { path: enqueue, body: '{"queue":"${known.queue}","max_attempts":1,"payload":{"meta":{"id":1234567890123456789}}}' }
      as: job
    - work: { worker: =w, handlers: [{ queue: =q, echo: true }] }
    - rest: { path: "jobs/${job.json.job_id}" }
      gives: { text: '/"result":\s*\{"meta":\s*\{"id":\s*1234567890123456789\}|"error":"[^"]*(1234567890123456789|number|integer)/' }
      eventually: true

- name: a worker that has run a job and stopped is no longer listed
  tags: [sdk]
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, echo: true }] }
    - enqueue: { queue: =q, payload: { n: 1 } }
      as: job
    - job: { id: $job.id }
      as: known
      gives: { state: completed }
      eventually: true
    - rest: { path: "queues/${known.queue}" }
      gives: { json: { workers: 1 } }
    - stop: { worker: =w }
    - event: { event: stopped, worker: =w }
    - rest: { path: "queues/${known.queue}" }
      gives: { text: '/^(?!.*"workers":1).*"name"/' }

- name: "a worker's definition fills in what the producer has left unset, {how}"
  each:
    - how: on its own
      handlers:
        - &definition
          queue: =q
          defined: { maxAttempts: 1, backoff: fixed, backoffBaseMs: 7000, backoffMaxMs: 8000, timeLimitMs: 60000 }
    - { how: beside another queue, handlers: [{ queue: =other }, *definition] }
    - { how: beside a pattern, handlers: [{ pattern: "nobody.*" }, *definition] }
  steps:
    - work: { worker: =w, handlers: $handlers }
    - enqueue: { queue: =q, payload: {} }
      as: job
    - event: { event: started, worker: =w }
      as: run
      gives: { job: { maxAttempts: 1, timeLimitMs: 60000 } }
    - finish: { run: $run.run, outcome: { throw: declined } }
    - finished: { id: $job.id }
      gives: { state: dead, attempt: 1, maxAttempts: 1, backoff: fixed, backoffBaseMs: 7000, backoffMaxMs: 8000 }
    - enqueue: { queue: =q, payload: {}, options: { maxAttempts: 3, backoff: equal_jitter } }
      as: chosen
    - event: { event: started, worker: =w }
      as: second
    - finish: { run: $second.run, outcome: { return: 1 } }
    - finished: { id: $chosen.id }
      gives: { maxAttempts: 3, backoff: equal_jitter, backoffBaseMs: 7000 }

- name: "a worker warns once for each queue of jobs that lack their definition's {what}"
  each:
    - { what: limit, flow: { limits: { tenant: { key: acme } } } }
    - { what: sequence, flow: { sequence: { key: acme } } }
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =a, defined: { flow: $flow } }, { queue: =b, defined: { flow: $flow } }]
    - enqueue: { queue: =a, payload: {}, options: { flow: { group: acme } } }
      as: first
    - event: { event: told, worker: =w, type: flow_missing }
      gives: { jobId: $first.id }
    - enqueue: { queue: =a, payload: {} }
    - event: { event: started, worker: =w }
    - event: { event: started, worker: =w }
    - enqueue: { queue: =b, payload: {} }
      as: other
    - event: { event: told, worker: =w, type: flow_missing }
      gives: { jobId: $other.id }

- name: a worker does not warn of a job that has its definition's flow
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, defined: { flow: { sequence: { key: acme } } } }] }
    - enqueue: { queue: =q, payload: {}, options: { flow: { sequence: { key: another } } } }
    - event: { event: started, worker: =w }
    - enqueue: { queue: =q, payload: {} }
      as: plain
    - event: { event: told, worker: =w, type: flow_missing }
      gives: { jobId: $plain.id }
- name: a handler that is told to stop can still save a checkpoint
  steps:
    - work: { worker: =w, options: { shutdownTimeoutMs: 1 }, handlers: [{ queue: =q }] }
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }, as: job }
    - { event: { event: started, worker: =w }, as: run }
    - stop: { worker: =w }
    - event: { event: cancelled, run: $run.run, reason: SHUTDOWN }
    - checkpoint: { run: $run.run, value: { page: 9 } }
    - finish: { run: $run.run, outcome: { throw: aborted } }
    - event: { event: stopped, worker: =w }
    - { job: { id: $job.id }, gives: { state: pending, attempt: 0, errors: [], checkpoint: { page: 9 } } }
- name: "a worker takes jobs from its queues in {order} order"
  each: [{ order: fair, second: =a, third: =z }, { order: strict, second: =z, third: =a }]
  steps:
    - enqueueMany: { jobs: [{ $times: 2, queue: =a, payload: {} }, { $times: 2, queue: =z, payload: {} }] }
    - work: { worker: =w, options: { concurrency: 1, prefetch: 0, order: $order }, handlers: [{ queue: =z, echo: true }, { queue: =a, echo: true }] }
    - { event: { event: started }, gives: { job: { queue: =z } } }
    - { event: { event: started }, gives: { job: { queue: $second } } }
    - { event: { event: started }, gives: { job: { queue: $third } } }
- name: a worker serves probes and metrics while it runs
  steps:
    - { freeAddress: {}, as: it }
    - enqueueMany: { jobs: [{ queue: =q, payload: {} }, { $times: 2, queue: =q, payload: { wait: true } }] }
    - work: { worker: =w, options: { concurrency: 2, health: $it.address }, handlers: [{ queue: =q, echo: true }] }
    - event: { event: told, type: acked }
    - starts: 3
    - { get: "http://${it.address}/livez", gives: { status: 200 }, eventually: true }
    - { get: "http://${it.address}/readyz", gives: { status: 200 } }
    - { get: "http://${it.address}/", gives: { status: 404 } }
    - get: http://${it.address}/metrics
      gives: { text: '/(?=[^]*_running 2\n)(?=[^]*_slots 2\n)[^]*corvo_worker_events_total\{event="acked"\} 1\n/' }
    - stop: { worker: =w }
    - event: { event: stopped, worker: =w }
    - { get: "http://${it.address}/livez", gives: { status: 0 } }
- name: a worker without a server is alive, but not ready
  steps:
    - { freeAddress: {}, as: it }
    - connect: { client: away, url: "http://127.0.0.1:1" }
    - work: { worker: =w, client: away, options: { health: $it.address }, handlers: [{ queue: =q }] }
    - event: { event: told, type: connection_lost }
    - { get: "http://${it.address}/livez", gives: { status: 200 }, eventually: true }
    - { get: "http://${it.address}/readyz", gives: { status: 503 } }

- name: a worker that the server refuses, or whose client is closed, ends with an error
  steps:
    - { key: { role: readonly }, as: key }
    - connect: { client: reader, apiKey: $key }
    - work: { worker: =refused, client: reader, handlers: [{ queue: =q }] }
    - { event: { event: stopped, worker: =refused }, gives: { error: { reason: FORBIDDEN } } }
    - connect: { client: app }
    - work: { worker: =w, client: app, handlers: [{ queue: =q, echo: true }] }
    - call: { queue: =q, payload: {} }
    - close: { client: app }
    - { event: { event: stopped, worker: =w }, gives: { error: { reason: CANCELLED } } }

# The next heartbeat is 20 minutes away, so only the new delivery can tell the worker that the first lease is over.
- name: a job that comes again ends its earlier attempt
  steps:
    - work: { worker: =w, options: { leaseSeconds: 3600 }, handlers: [{ queue: =q }] }
    - { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - { event: { event: started, worker: =w }, as: old }
    - advance: 3600001
    - { event: { event: started, worker: =w }, as: new }
    - { event: { event: cancelled, worker: =w }, gives: { run: $old.run, reason: LEASE_LOST } }
    - finish: { run: $old.run, outcome: { return: late } }
    - finish: { run: $new.run, outcome: { return: 2 } }
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 2, result: 2 } }
