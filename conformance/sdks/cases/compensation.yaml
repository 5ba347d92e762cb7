# Every failure and every cancellation reaches the handler, so that it can undo its steps. DRIVER.md describes the programs.
- name: a handler compensates a step that passes the job's time limit in the last attempt
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: &order [{ step: charge }, { try: [{ step: ship, program: [{ wait: ship }] }], catch: [{ step: refund }], details: true }]
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1, backoff: none, timeLimitMs: 20000 } }, as: job }
    - &shipping { event: { event: waiting, label: ship }, as: ship }
    - advance: 20001
    - &shipFailed { finished: { id: $job.id }, gives: { state: completed, result: [null, { failed: ship, key: "${job.id}/1/ship" }] } }
    - &charged { taken: { event: ran, step: charge }, gives: { count: 1 } }
    - &shipRanOnce { taken: { event: ran, step: ship }, gives: { count: 1 } }
    - &refunded { taken: { event: ran, step: refund }, gives: { count: 1 } }
    - &abortShip { finish: { run: $ship.run, outcome: { throw: aborted } } }

- name: a handler compensates a step that passes the handler's timeout in the last attempt
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            handlerTimeoutMs: 5000 # This is real time, and must be enough for three requests on a busy machine.
            program: [{ step: charge }, { try: [{ step: ship, program: [{ pause: 600000 }] }], catch: [{ step: refund }], details: true }]
    - &enqueueOnce { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1, backoff: none } }, as: job }
    - *shipFailed
    - *charged
    - *shipRanOnce
    - *refunded

- name: a handler compensates a step that kills its worker in the last attempt
  steps:
    - *enqueueOnce
    - process:
    - connect:
    - work: { worker: =doomed, options: { leaseSeconds: 30 }, handlers: [{ queue: =q, program: *order }] }
    - *shipping
    - signal: SIGKILL
    - exited:
    - noFetchWaits:
    - advance: 60000
    - work: { worker: =w, handlers: [{ queue: =q, program: *order }] }
    - { finished: { id: $job.id }, gives: { state: completed, result: [null, { failed: ship, reason: INTERRUPTED }] } }
    - *refunded
    - &nothingElseRan { taken: { event: ran }, gives: { count: 0 } }

- name: "a handler compensates a step whose result {what}"
  each:
    - { what: is too large, result: { text: 300000 }, reason: TOO_LARGE }
    - { what: has no JSON form, result: { edge: nan }, reason: INVALID_JSON }
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [{ step: charge }, { try: [{ step: ship, program: [$result] }], catch: [{ step: refund }], details: true }] }]
    - &enqueue { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1, result: [null, { failed: ship, reason: $reason }] } }
    - *shipRanOnce
    - *refunded

- name: "a step with {attempts} attempts of its own runs that often in a job that has 3"
  each: [{ attempts: 1 }, { attempts: 2 }, { attempts: 5 }]
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [{ step: charge }, { try: [{ step: ship, attempts: $attempts, program: [{ throw: busy }] }], catch: [{ step: refund }], details: true }]
    - *enqueue
    - *shipFailed
    - { taken: { event: ran, step: ship }, gives: { count: $attempts } }
    - *charged
    - *refunded

- name: a step's timeout stops its function in each attempt
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [{ try: [{ step: ship, attempts: 2, timeoutMs: 20, program: [{ pause: 600000 }] }], catch: [{ step: refund }], details: true }]
    - *enqueue
    - &timedOut { finished: { id: $job.id }, gives: { state: completed, result: [{ failed: ship, reason: TIMED_OUT, key: "${job.id}/1/ship" }] } }
    - { taken: { event: ran, step: ship }, gives: { count: 2 } }
    - *refunded

- name: a function that ignores its timeout fails after the grace period
  steps:
    - work:
        worker: =w
        options: { stuckGraceMs: 200 }
        handlers:
          - queue: =q
            program: [{ try: [{ step: ship, attempts: 1, timeoutMs: 20, program: [{ wait: ship }] }], catch: [{ step: refund }], details: true }]
    - *enqueue
    - *shipping
    - *timedOut
    - *refunded
    - *abortShip

- name: a result that arrives soon after the step's timeout is recorded
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [{ step: ship, timeoutMs: 10, program: [{ pause: 60, stubborn: true }, { return: shipped }] }] }]
    - *enqueue
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1, result: [shipped] } }

- name: a budget holds a job only after its running function has been recorded
  steps:
    - nextDay:
    - budgets.set: { queue: =q, dailyUsd: 5, onExceed: hold }
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - parallel:
                  - [{ step: email, program: [{ wait: email }] }]
                  - [{ step: plan, program: [{ wait: plan }] }, { step: ask, reserveUsd: 100 }]
    - *enqueue
    - { event: { event: waiting, label: email }, as: email }
    - outcomes: [{ label: plan, outcomes: [{ return: 1 }] }]
    - recorded: { id: $job.id, name: plan, state: completed }
    - pause: 100
    - { job: { id: $job.id }, gives: { state: active } }
    - finish: { run: $email.run, outcome: { return: sent } }
    - &held { job: { id: $job.id }, gives: { state: held }, eventually: true, as: seen }
    - approve: { id: $job.id, holdId: $seen.holds.0.id }
    - { finished: { id: $job.id }, gives: { state: completed, result: [[[sent], [1, null]]] } }
    - { taken: { event: ran, step: email }, gives: { count: 1 } }

- name: a wait skips the signals that do not fit its type, whenever they arrive
  steps:
    - *enqueue
    - signalJob: { id: $job.id, name: amount, value: early }
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ waitFor: amount, returns: integer }, { step: pay }] }] }
    - &suspended { job: { id: $job.id }, gives: { state: scheduled }, eventually: true }
    - signalJob: { id: $job.id, name: amount, value: "12" }
    - signalJob: { id: $job.id, name: amount, value: 12 }
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1, result: [12, null] } }

- name: a wait that has skipped a signal keeps its deadline
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ waitFor: amount, returns: integer, timeoutMs: 10000, orElse: late }] }] }
    - *enqueue
    - *suspended
    - advance: 9000
    - signalJob: { id: $job.id, name: amount, value: "12" }
    - { steps: { id: $job.id }, gives: { steps: [{ name: amount, state: open, error: $any }] }, eventually: true }
    - advance: 1000
    - { finished: { id: $job.id }, gives: { state: completed, result: [late] } }

- name: a signal with an integer above 2^53 does not kill the job
  steps:
    - *enqueue
    - { rest: { path: signals, body: { job_id: $job.id, name: amount, value: 9007199254740994 } }, gives: { json: { job_id: $job.id } } }
    - signalJob: { id: $job.id, name: amount, value: 12 }
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ waitFor: amount }, { return: done }] }] }
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1 } }

- name: "a handler compensates a cancellation during {what}"
  each:
    - { what: a sleep, wait: { sleep: delivery, ms: 600000 } }
    - { what: a wait for a signal, wait: { waitFor: delivery } }
    - { what: a call, wait: { call: delivery, queue: =child, payload: 1 } }
    - { what: two parallel waits, wait: { group: [[{ waitFor: delivery }], [{ sleep: month, ms: 600000 }]] } }
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [{ try: [{ step: charge }, $wait, { step: ship }], catch: [{ step: refund }], cancellable: true, rethrow: true }]
    - *enqueue
    - *suspended
    - &cancel { cancel: { id: $job.id } }
    - &cancelled { finished: { id: $job.id }, gives: { state: cancelled } }
    - *charged
    - *refunded
    - *nothingElseRan

- name: a cancellation is not a failed step, and a finally block can run steps after it
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [{ try: [{ waitFor: delivery }], catch: [{ step: fallback }], finally: [{ step: refund }] }] }]
    - *enqueue
    - *suspended
    - *cancel
    - *cancelled
    - *refunded
    - *nothingElseRan

- name: a compensation can wait and be retried, and every replay gets the same cancellation
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - try: [{ step: charge }, { waitFor: delivery }, { step: ship }]
                catch: [{ step: recall }, { waitFor: returned }, { step: refund, program: [{ failFirst: 1 }] }]
                cancellable: true
                rethrow: true
    - *enqueue
    - *suspended
    - *cancel
    - event: { event: ran, step: recall }
    - *suspended
    - signalJob: { id: $job.id, name: returned, value: true }
    - *cancelled
    - *charged
    - { taken: { event: ran, step: refund }, gives: { count: 2 } }
    - *nothingElseRan

- name: "a cancellation lets {what} finish, and the handler gets it at the next step"
  each:
    - { what: the first function, before: { pause: 0 } }
    - { what: a later function, before: { sleep: start, ms: 0 } }
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - $before
              - { try: [{ step: charge, program: [{ wait: charge }] }, { step: ship }], catch: [{ step: refund }], cancellable: true, rethrow: true }
    - *enqueue
    - { event: { event: waiting, label: charge }, as: charge }
    - *cancel
    - { job: { id: $job.id }, gives: { state: active } }
    - finish: { run: $charge.run, outcome: { return: paid } }
    - *cancelled
    - *charged
    - *refunded
    - *nothingElseRan

- name: a function that fails during a cancellation gets one more attempt with the same key
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [{ try: [{ step: charge, program: [{ wait: charge }] }, { step: ship }], catch: [{ step: refund }], cancellable: true, rethrow: true }]
    - *enqueue
    - { event: { event: waiting, label: charge }, as: charge }
    - *cancel
    - finish: { run: $charge.run, outcome: { throw: no response } }
    - outcomes: [{ label: charge, outcomes: [{ return: paid }] }]
    - *cancelled
    - { taken: { event: ran, key: "${job.id}/1/charge" }, gives: { count: 2 } }
    - *refunded
    - *nothingElseRan

- name: "a retry continues a child that could not undo its steps, in {what}"
  each:
    - { what: callAll, legs: { callAll: legs, queue: =child, payloads: [1, 2] } }
    - { what: parallel calls, legs: { parallel: [[{ call: legs/0, queue: =child, payload: 1 }], [{ call: legs/1, queue: =child, payload: 2 }]] } }
  steps:
    - work:
        worker: =w
        options: { concurrency: 4 }
        handlers:
          - { queue: =q, program: [{ try: [{ step: charge }, $legs], catch: [{ step: refund }], cancellable: true, rethrow: true }] }
          - queue: =child
            program: [{ try: [{ step: book, program: [{ wait: book }] }, { waitFor: arrival }], catch: [{ step: unbook, program: [{ wait: unbook }] }], cancellable: true, rethrow: true }]
    - *enqueue
    - { event: { event: waiting, label: book }, as: first }
    - { event: { event: waiting, label: book }, as: second }
    - *cancel
    - finish: { run: $first.run, outcome: { return: booked } }
    - finish: { run: $second.run, outcome: { return: booked } }
    - outcomes: [{ label: unbook, outcomes: [{ return: undone }, { discard: { cause: refused } }] }]
    - { finished: { id: $job.id }, gives: { state: dead } }
    - retry: { id: $job.id }
    - outcomes: [{ label: unbook, outcomes: [{ return: undone }] }]
    - *cancelled
    - { taken: { event: ran, step: unbook }, gives: { count: 3 } }
    - *charged
    - *refunded

- name: a child compensates when its parent is cancelled
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =q, program: [{ try: [{ call: order, queue: =child, payload: 1 }], catch: [{ step: apologize }], cancellable: true, rethrow: true }] }
          - queue: =child
            program: &waitingOrder [{ try: [{ step: charge }, { waitFor: delivery }], catch: [{ step: refund }], cancellable: true, rethrow: true }]
    - *enqueue
    - { event: { event: started, job: { queue: =child } }, as: child }
    - *suspended
    - { job: { id: $child.job.id }, gives: { state: scheduled }, eventually: true }
    - *cancel
    - *cancelled
    - { finished: { id: $child.job.id }, gives: { state: cancelled } }
    - { taken: { event: ran, step: apologize }, gives: { count: 1 } }
    - *charged
    - *refunded

- name: a cancellation withdraws a question without answering it
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - { try: [{ step: charge }, { approval: review, question: Ship? }, { step: ship }], catch: [{ step: refund }], cancellable: true, rethrow: true }
    - *enqueue
    - *held
    - *cancel
    - *cancelled
    - { approve: { id: $job.id, holdId: $seen.holds.0.id }, fails: WRONG_STATE|STALE_HOLD }
    - { steps: { id: $job.id }, gives: { steps: [{ name: charge }, { name: review, kind: question, state: cancelled }, { name: refund }] } }
    - *charged
    - *refunded
    - *nothingElseRan

- name: "a cancellation does not cut short {what}"
  each:
    - { what: a refund after a timeout, wait: { waitFor: delivery, timeoutMs: 0 }, refund: { step: refund } }
    - { what: an uncancellable function, wait: { pause: 0 }, refund: { step: refund, uncancellable: true } }
    - { what: an uncancellable child, wait: { pause: 0 }, refund: { call: repay, queue: =child, payload: 1, uncancellable: true } }
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =q, program: [{ step: charge }, $wait, { step: check, program: [{ wait: check }] }, $refund, { waitFor: receipt }] }
          - { queue: =child, program: [{ step: refund }] }
    - *enqueue
    - { event: { event: waiting, label: check }, as: check }
    - *cancel
    - finish: { run: $check.run, outcome: { return: false } }
    - *cancelled
    - *refunded

- name: a job that was released between two steps runs no further function after a cancellation
  steps:
    - work: { worker: =old, handlers: [{ queue: =q, program: [{ step: charge, program: [{ wait: charge }] }, { wait: gap }] }] }
    - *enqueue
    - outcomes: [{ label: charge, outcomes: [{ return: paid }] }]
    - { event: { event: waiting, label: gap }, as: gap }
    - pauseQueue: { queue: =q }
    - finish: { run: $gap.run, outcome: { release: {} } }
    - { job: { id: $job.id }, gives: { state: pending }, eventually: true }
    - stop: { worker: =old }
    - event: { event: stopped, worker: =old }
    - *cancel
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [{ try: [{ step: charge }, { step: ship }], catch: [{ step: refund }], cancellable: true, rethrow: true }] }]
    - resumeQueue: { queue: =q }
    - *cancelled
    - *charged
    - *refunded
    - *nothingElseRan

- name: a forced cancellation stops a job without running its handler
  steps:
    - &workOrders { work: { worker: =w, handlers: [{ queue: =q, program: *waitingOrder }] } }
    - *enqueue
    - *suspended
    - &force { cancel: { id: $job.id, force: true } }
    - &isCancelled { job: { id: $job.id }, gives: { state: cancelled } }
    - *charged
    - *nothingElseRan

- name: a forced cancellation stops a compensation
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [{ try: [{ waitFor: delivery }], catch: [{ step: recall }, { waitFor: returned }], cancellable: true }] }]
    - *enqueue
    - *suspended
    - *cancel
    - event: { event: ran, step: recall }
    - *suspended
    - *force
    - *isCancelled

- name: a running job that has no steps yet is cancelled at once
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ wait: ship }] }] }
    - *enqueue
    - *shipping
    - *cancel
    - *isCancelled
    - *abortShip

- name: a newer job of a sequence starts after the older job has compensated
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - { try: [{ step: charge }, { waitFor: delivery }], catch: [{ step: refund, program: [{ wait: refund }] }], cancellable: true, rethrow: true }
    - { enqueue: &latest { queue: =q, payload: 1, options: { flow: { sequence: { key: cart, mode: cancel } } } }, as: job }
    - *suspended
    - { enqueue: *latest, as: newer }
    - { event: { event: waiting, label: refund }, as: refund }
    - { job: { id: $newer.id }, gives: { state: pending } }
    - finish: { run: $refund.run, outcome: { return: 1 } }
    - *cancelled
    - event: { event: ran, key: "${newer.id}/1/charge" }
    - cancel: { id: $newer.id, force: true }
