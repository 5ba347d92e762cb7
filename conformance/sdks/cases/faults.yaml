# A network that fails: what was sent takes effect once, and no attempt is lost.
- name: "a job is added once when the answer is cut after {bytes} bytes"
  each: [{ bytes: 0 }, { bytes: 5 }, { bytes: 9 }, { bytes: 40 }, { bytes: 90 }]
  steps:
    - net: { cutAnswerAfter: $bytes }
    - enqueue: { queue: =q, payload: 1 }
      as: job
    - net: {}
    - fetch: { queues: [=q], count: 9, waitMs: 0 }
      gives: { jobs: [{ id: $job.id }] }

# The first call opens the connection, so that the request is not lost with its answer.
- name: a job is added once when it is stored and its answer is lost
  steps:
    - enqueue: { queue: =other, payload: 0 }
    - net: { halfOpen: true }
    - begin: { verb: enqueue, queue: =q, payload: 1 }
    - stored: { queue: =q }
    - net: {}
    - answer:
      as: job
    - fetch: { queues: [=q], count: 9, waitMs: 0 }
      gives: { jobs: [{ id: $job.id }] }

- name: "a list is added once when the request is cut after {bytes} bytes"
  each: [{ bytes: 0 }, { bytes: 20 }, { bytes: 100 }]
  steps:
    - net: { cutRequestAfter: $bytes }
    - enqueueMany: { jobs: [{ queue: =q, payload: 1 }, { queue: =q, payload: 2 }] }
    - net: {}
    - fetch: { queues: [=q], count: 9, waitMs: 0 }
      gives: { jobs: [{ payload: 1 }, { payload: 2 }] }

- name: "{verb} counts once when its answer is cut after {bytes} bytes"
  each:
    - { verb: ack, bytes: 0, gives: { state: completed, attempt: 1 } }
    - { verb: ack, bytes: 30, gives: { state: completed, attempt: 1 } }
    - { verb: fail, bytes: 0, gives: { state: retrying, attempt: 1, errors: [{ error: "no" }] } }
    - { verb: fail, bytes: 30, gives: { state: retrying, attempt: 1, errors: [{ error: "no" }] } }
    - { verb: release, bytes: 0, gives: { state: pending, attempt: 0 } }
    - { verb: commit, bytes: 0, gives: { state: completed, attempt: 1 } }
  steps:
    - make: { queue: =q, is: active }
      as: job
    - net: { cutAnswerAfter: $bytes }
    - do: { verb: $verb, id: $job.id, fence: $job.fence, error: "no" }
    - net: {}
    - job: { id: $job.id }
      gives: $gives

- name: "a fetch whose answer is cut after {bytes} bytes gets the same job again"
  each: [{ bytes: 0 }, { bytes: 60 }]
  steps:
    - enqueueMany: { jobs: [{ queue: =q, payload: 1 }, { queue: =q, payload: 2 }] }
      as: many
    - net: { cutAnswerAfter: $bytes }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ id: $many.jobs.0.id, attempt: 1 }] }
    - net: {}
    - job: { id: $many.jobs.1.id }
      gives: { state: pending }

- name: "a call rides over a network that is {what}"
  each:
    - { what: away for 300 ms, net: { down: true, forMs: 300 } }
    - { what: half-open for 300 ms, net: { halfOpen: true, forMs: 300 } }
    - { what: late by 50 ms, net: { delayMs: 50 } }
    - { what: slow, net: { bytesPerSecond: 20000 } }
  steps:
    - net: $net
    - enqueue: { queue: =q, payload: $long:5000 }
      as: job
    - fetch: { queues: [=q], count: 9, waitMs: 0 }
      gives: { jobs: [{ id: $job.id, attempt: 1, payload: $long:5000 }] }

- name: without a server a call fails in its time, and says that the outcome is unknown
  steps:
    - connect: { client: hasty, requestTimeoutMs: 300 }
    - net: { down: true }
    - enqueue: { client: hasty, queue: =q, payload: 1 }
      fails: UNAVAILABLE|TIMEOUT

- name: "a worker does each job once while {what}"
  each:
    - { what: an answer is cut, net: { cutAnswerAfter: 10 } }
    - { what: a request is cut, net: { cutRequestAfter: 10 } }
    - { what: the network is away, net: { down: true, forMs: 300 } }
    - { what: the network is half-open, net: { halfOpen: true, forMs: 300 } }
    - { what: the network is slow, net: { delayMs: 30 } }
  steps:
    - work: { worker: =w, options: { concurrency: 1 }, handlers: [{ queue: =q }] }
    - enqueueMany: { jobs: [{ queue: =q, payload: 1 }, { queue: =q, payload: 2 }] }
      as: many
    - event: { event: started, worker: =w }
      as: one
    - net: $net
    - finish: { run: $one.run, outcome: { return: 1 } }
    - event: { event: started, worker: =w }
      as: two
      gives: { job: { id: $many.jobs.1.id, attempt: 1 } }
    - finish: { run: $two.run, outcome: { return: 2 } }
    - job: { id: $many.jobs.1.id }
      gives: { state: completed, result: 2, attempt: 1 }
      eventually: true
    - job: { id: $many.jobs.0.id }
      gives: { state: completed, result: 1, attempt: 1 }
      eventually: true

# The job is leased to the worker's long poll, but the response never arrives. The first job ends a poll that may be a plain
# call, so that the second poll uses a stream where the SDK has streams.
- name: a job that is leased to a stopping worker goes back with its attempt
  steps:
    - work: { worker: =w, options: { concurrency: 2, shutdownTimeoutMs: 20000 }, handlers: [{ queue: =q, echo: true }] }
    - enqueue: { queue: =q, payload: {}, options: { delayMs: 1000 } }
      as: warm
    - enqueue: { queue: =q, payload: {}, options: { delayMs: 2000, maxAttempts: 1 } }
      as: job
    - pause: 300
    - advance: 1000
    - finished: { id: $warm.id }
    - pause: 300
    - net: { halfOpen: true }
    - advance: 1000
    - renewed: { id: $job.id, forMs: 60000 }
    - stop: { worker: =w }
    - stored: { queue: =q }
    - net: {}
    - event: { event: stopped, worker: =w }
    - job: { id: $job.id }
      gives: { state: pending, attempt: 0 }

# The job that becomes due is the next answer of the server.
- name: a worker does not take an answer that comes twice for the next one
  tags: [streams]
  steps:
    - noFetchWaits:
    - work: { worker: =w, options: { concurrency: 2 }, handlers: [{ queue: =q }, { queue: =warm, echo: true }] }
    - enqueue: { queue: =q, payload: 1, options: { delayMs: 1000 } }
      as: first
    - streamedFetchWaits: { queue: =warm }
    - taken: { event: started }
    - net: { duplicateAnswer: true }
    - advance: 1000
    - event: { event: started, worker: =w }
      as: one
      gives: { job: { id: $first.id } }
    - duplicated:
    - enqueue: { queue: =q, payload: 2 }
      as: second
    - event: { event: started, worker: =w }
      as: two
      gives: { job: { id: $second.id } }
    - finish: { run: $one.run, outcome: { return: 1 } }
    - finish: { run: $two.run, outcome: { return: 2 } }
    - job: { id: $first.id }
      gives: { state: completed, result: 1, attempt: 1 }
      eventually: true

# The server's clock stands still meanwhile, as leases do while a cluster has no leader.
- name: a worker gets the job of a lost answer, however long the network was away
  steps:
    - work: { worker: =w, options: { leaseSeconds: 3 }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1, options: { delayMs: 1000 } }
      as: job
    - net: { halfOpen: true }
    - advance: 1000
    - pause: 3100
    - net: {}
    - event: { event: started, worker: =w }
      as: run
      gives: { job: { id: $job.id, attempt: 1 } }
    - finish: { run: $run.run, outcome: { return: 1 } }

- name: a worker does not start the job of a lost answer after its lease has ended
  steps:
    - work: { worker: =w, options: { leaseSeconds: 3 }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1, options: { delayMs: 1000, backoff: none } }
      as: job
    - net: { halfOpen: true }
    - advance: 1000
    - pause: 100
    - advance: 3001
    - pause: 1100
    - net: {}
    - event: { event: started, worker: =w }
      as: run
    - finish: { run: $run.run, outcome: { return: 7 } }
    - job: { id: $job.id }
      gives: { state: completed, result: 7 }
      eventually: true
- name: a worker learns that its acknowledgement has counted, although the answer was lost
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - { event: { event: started, worker: =w }, as: run }
    - net: { halfOpen: true }
    - finish: { run: $run.run, outcome: { return: 1 } }
    - { rest: { path: "jobs/${job.id}" }, gives: { json: { state: completed } }, eventually: true }
    - net: {}
    - event: { event: told, type: acked }
    - { taken: { event: told, type: ack_refused }, gives: { count: 0 } }
