# How a run of a handler stops early: suspensions, timeouts, shutdowns and lost leases. `steps.yaml` says how to read these cases.
- name: "after {cause}, finally runs, and a catch-all can neither act nor complete the job"
  each:
    - { cause: a suspension, call: { waitFor: go } }
    - { cause: a failure that will be retried, call: { step: ship, program: [{ throw: busy }] } }
    - { cause: the suspension of a group, call: { all: both, branches: { a: [{ waitFor: a }], b: [{ waitFor: b }] } } }
  steps:
    - deploy: { =q: [{ catchAll: [$call], catch: [{ step: refund }] }] }
    - &enqueue { enqueue: { queue: =q, payload: 1 }, as: job }
    - event: { event: finally }
    - reaches: waiting
    - { taken: { event: ran, step: refund }, gives: { count: 0 } }

- name: a suspension unwinds every branch
  steps:
    - deploy: { =q: [{ map: each, items: [a, b], program: [{ catchAll: [{ waitFor: go }], catch: [] }] }] }
    - *enqueue
    - event: { event: finally }
    - event: { event: finally }
    - reaches: waiting

- name: a result is recorded while the handler is slow to make its next call
  steps:
    - deploy: { =q: [{ step: charge }, { wait: slow }] }
    - *enqueue
    - recorded: { id: $job.id, name: charge, state: completed }
    - outcomes: [{ label: slow, outcomes: [{ return: 1 }] }]
    - reaches: completed

- name: a step's timeout aborts its function, and uses an attempt
  steps:
    - deploy: { =q: [{ try: [{ step: ship, attempts: 2, timeoutMs: 20, program: &endless [{ pause: 600000 }] }], catch: [], details: true }] }
    - &enqueueFast { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - &exhausted { reaches: completed, gives: { result: [{ failed: ship, reason: exhausted, key: "${job.id}/1/ship" }] } }
    - { acted: {}, gives: [ship, ship] }

- name: a function that ignores its timeout fails after the grace period
  steps:
    - work:
        worker: =w
        options: { stuckGraceMs: 200 }
        handlers: [{ queue: =q, program: [{ try: [{ step: ship, attempts: 1, timeoutMs: 20, program: &waits [{ wait: ship }] }], catch: [], details: true }] }]
    - *enqueueFast
    - &shipping { event: { event: waiting, label: ship }, as: ship }
    - *exhausted
    - { finish: { run: $ship.run, outcome: { throw: aborted } } }

- name: a result that arrives after the step's timeout is recorded
  steps:
    - deploy: { =q: [{ step: ship, timeoutMs: 10, program: [{ catchAll: *endless, catch: [] }, { return: shipped }] }] }
    - *enqueue
    - { reaches: completed, gives: { result: [shipped] } }
    - { acted: {}, gives: [ship] }

- name: the job's time limit aborts a function, and uses one of the step's attempts
  steps:
    - deploy: { =q: [{ try: [{ step: ship, attempts: 1, program: *endless }], catch: [], details: true }] }
    - &enqueueLimited { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1, backoff: none, timeLimitMs: 20000 } }, as: job }
    - event: { event: ran }
    - advance: 20001
    - *exhausted

- name: a result that arrives after the job's time limit is recorded, and the job goes on
  steps:
    - deploy: { =q: [{ step: ship, program: [{ catchAll: *endless, catch: [] }, { return: shipped }] }, { step: mail }] }
    - *enqueueLimited
    - event: { event: ran }
    - advance: 20001
    - { reaches: completed, gives: { result: [shipped, null] } }
    - { acted: {}, gives: [mail] }

- name: a result that arrives after the handler's timeout is recorded, and the job goes on
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =q, handlerTimeoutMs: 2000, program: [{ step: ship, program: [{ catchAll: *endless, catch: [] }, { return: shipped }] }, { step: mail }] }
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }, as: job }
    - { reaches: completed, gives: { result: [shipped, null] } }

- name: a step that was interrupted by the death of its worker runs again with its key
  steps:
    - *enqueueFast
    - process:
    - connect:
    - work: { worker: =doomed, options: { leaseSeconds: 30 }, handlers: [{ queue: =q, program: [{ step: charge }, { step: ship, program: *waits }] }] }
    - *shipping
    - signal: SIGKILL
    - exited:
    - noFetchWaits:
    - advance: 60000
    - deploy: { =q: [{ step: charge }, { step: ship }] }
    - reaches: completed
    - { event: { event: ran }, gives: { key: "${job.id}/1/ship", attempt: 2 } }
    - { acted: {}, gives: [] }

- name: a forced cancellation aborts the running function, and undoes nothing
  steps:
    - deploy:
        =q: [{ catchAll: [{ step: ship, undo: { queue: =undo, payload: 1 }, program: *endless }], catch: [{ step: refund }] }]
    - *enqueue
    - event: { event: ran }
    - cancel: { id: $job.id, force: true }
    - event: { event: finally }
    - reaches: cancelled
    - { acted: {}, gives: [] }

- name: a worker that shuts down finishes the running step, starts no other, and releases the job
  steps:
    - work:
        worker: =old
        options: { shutdownTimeoutMs: 20000 }
        handlers: [{ queue: =q, program: &twoSteps [{ step: ship, program: *waits }, { step: mail }] }]
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }, as: job }
    - *shipping
    - stop: { worker: =old }
    - noFetchWaits:
    - finish: { run: $ship.run, outcome: { return: 1 } }
    - event: { event: stopped, worker: =old }
    - { job: { id: $job.id }, gives: { state: pending, attempt: 0 } }
    - { acted: {}, gives: [ship] }
    - deploy: { =q: *twoSteps }
    - { reaches: completed, gives: { attempt: 1, result: [1, null] } }
    - { acted: {}, gives: [mail] }

- name: a shutdown does not repeat a function with one attempt that it had to abort
  steps:
    - work:
        worker: =old
        options: { shutdownTimeoutMs: 1 }
        handlers: [{ queue: =q, program: &once [{ try: [{ step: ship, attempts: 1, program: *endless }], catch: [], details: true }] }]
    - *enqueueFast
    - event: { event: ran }
    - stop: { worker: =old }
    - event: { event: stopped, worker: =old }
    - deploy: { =q: *once }
    - *exhausted
    - { acted: {}, gives: [] }

- name: a step that returns when a shutdown has told it to stop has completed, but its handler has not
  steps:
    - work:
        worker: =old
        options: { shutdownTimeoutMs: 1 }
        handlers: [{ queue: =q, program: [&returnsWhenStopped { step: ship, program: [{ catchAll: *endless, catch: [] }, { return: shipped }] }] }]
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }, as: job }
    - event: { event: ran }
    - stop: { worker: =old }
    - event: { event: stopped, worker: =old }
    - { job: { id: $job.id }, gives: { state: pending, attempt: 0, errors: [] } }
    - deploy: { =q: [*returnsWhenStopped] }
    - { reaches: completed, gives: { result: [shipped] } }
    - { acted: {}, gives: [] }

- name: a workflow that returns between its steps when a shutdown has told it to stop goes back to its queue
  steps:
    - work:
        worker: =old
        options: { shutdownTimeoutMs: 1 }
        handlers: [{ queue: =q, program: [{ step: charge }, { catchAll: *endless, catch: [] }, { return: early }] }]
    - *enqueue
    - recorded: { id: $job.id, name: charge, state: completed }
    - stop: { worker: =old }
    - event: { event: stopped, worker: =old }
    - { job: { id: $job.id }, gives: { state: pending, attempt: 0, errors: [] } }

- name: "each step acts once although {what}"
  each:
    - { what: the answer to an update is cut, net: { cutAnswerAfter: 10 } }
    - { what: an update is cut, net: { cutRequestAfter: 10 } }
  steps:
    - deploy: { =q: [{ step: ship, program: *waits }, { step: mail, attempts: 1 }] }
    - *enqueue
    - *shipping
    - net: $net
    - finish: { run: $ship.run, outcome: { return: 1 } }
    - recorded: { id: $job.id, name: mail, state: completed }
    - { reaches: completed, gives: { attempt: 1 } }
    - { acted: {}, gives: [ship, mail] }
