# How a workflow ends: only a decision rolls it back, and each undo is a job. `steps.yaml` says how to read these cases.
- name: "a handler that ends with {what} leaves its job {state}"
  each:
    - { what: a result, state: completed, end: { return: 1 }, acts: [charge] }
    - { what: a failure that it has caught, state: completed, end: { try: [&times-out { waitFor: paid, timeoutMs: 0 }], catch: [] }, acts: [charge] }
    - { what: discard, state: dead, end: &discard { discard: { cause: no stock } }, acts: &undone [charge, undo charge] }
    - { what: cancel, state: cancelled, end: { cancel: { reason: obsolete } }, acts: *undone }
    - { what: a step that discards, state: dead, end: &discards { step: book, program: [*discard] }, acts: [charge, book, undo charge] }
    - { what: a wait that times out, state: dead, end: *times-out, acts: *undone }
    - { what: an error that a decision has caused, state: dead, end: { try: [*times-out], catch: [], rethrow: wrapped }, acts: *undone }
    - { what: a step without attempts left, state: parked, end: &exhausts { step: book, attempts: 2, program: [{ throw: down }] }, acts: [charge, book, book] }
    - { what: an error that such a step has caused, state: parked, end: { try: [*exhausts], catch: [], rethrow: wrapped }, acts: [charge, book, book] }
    - { what: an error in every attempt, state: parked, end: { throw: a bug }, acts: [charge] }
    - { what: a crash in every attempt, state: parked, end: { crash: a bug }, acts: [charge] }
    - { what: retry in every attempt, state: parked, end: { retry: { afterMs: 0, cause: busy } }, acts: [charge] }
    - { what: retry, state: retrying, end: { retry: { afterMs: 5000, cause: busy } }, acts: [charge] }
    - { what: snooze, state: scheduled, end: { snooze: { delayMs: 5000 } }, acts: [charge] }
  steps:
    - deploy: { =q: [&charge { step: charge, undo: &undo { queue: =undo, payload: 1 } }, $end] }
    - &enqueue { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - reaches: $state
    - { acted: {}, gives: $acts }

- name: a handler that ends with hold keeps its steps
  steps:
    - deploy: { =q: [*charge, { hold: { reason: sure? } }] }
    - { enqueue: { queue: =q, payload: 1, options: { agent: {} } }, as: job }
    - { reaches: held, gives: { holdReason: sure? } }
    - { acted: {}, gives: [charge] }

- name: "without an undo, {what} leaves the job {state}"
  each:
    - { what: a step without attempts left, state: dead, program: [*exhausts] }
    - { what: an error after a step, state: parked, program: [{ step: load }, { throw: a bug }] }
    - { what: an error before the first step, state: dead, program: [{ throw: a bug }] }
  steps:
    - deploy: { =q: $program }
    - *enqueue
    - reaches: $state

- name: a new outcome gives the handler its attempts back
  steps:
    - deploy: { =q: [{ step: a }, { try: [{ wait: one }], catch: [] }, { step: b }, { wait: two }] }
    - { enqueue: { queue: =q, payload: 1, options: { backoff: none, maxAttempts: 2 } }, as: job }
    - outcomes: [{ label: one, outcomes: [{ throw: a bug }, { return: 1 }] }, { label: two, outcomes: [{ throw: a bug }] }]
    - outcomes: [{ label: one, outcomes: [{ return: 1 }] }, { label: two, outcomes: [{ return: done }] }]
    - reaches: completed

- name: a rollback runs one undo at a time, latest first, and each learns about its step
  steps:
    - deploy:
        =undo: [{ wait: undo }]
        =q:
          - { step: rome, undo: { queue: =undo, payload: Rome }, program: [{ return: { room: 7 } }] }
          - { step: oslo, undo: { queue: =undo, payload: Oslo, options: { maxAttempts: 9 } }, program: [*discard] }
    - *enqueue
    - event: { event: started, job: { queue: =undo } }
      gives: { job: { payload: Oslo, maxAttempts: 9, undoing: { jobId: $job.id, name: oslo, key: "${job.id}/1/oslo", completed: false, result: null } } }
    - { job: { id: $job.id }, gives: { state: rolling_back, ending: dead, undoCount: 2, undoneCount: 0 } }
    - steps: { id: $job.id }
      gives: { steps: [{ undos: [{ step: rome, queue: =undo, state: recorded }] }, { reason: discarded, undos: [{ state: started, jobId: $any }] }] }
    - { signalJob: { id: $job.id, name: paid, value: 1 }, fails: WRONG_STATE }
    - &undoWorks { outcomes: [{ label: undo, outcomes: [{ return: 1 }] }] }
    - event: { event: started, job: { queue: =undo } }
      gives: { job: { payload: Rome, undoing: { name: rome, completed: true, result: { room: 7 } } } }
    - *undoWorks
    - { reaches: dead, gives: { attempt: 1, undoCount: 2, undoneCount: 2, errors: [{ error: /no stock/ }] } }
    - { acted: {}, gives: [rome, oslo] }

- name: "a dead undo parks its workflow, and {what} finishes the rollback without repeating an undo"
  each:
    - { what: a retry, skip: false, outcomes: [{ return: 1 }, { return: 1 }], acts: [undo charge, undo reserve] }
    - { what: skipping it, skip: true, outcomes: [{ return: 1 }], acts: [undo reserve] }
  steps:
    - deploy: { =undo: [{ wait: undo }], =q: [{ step: reserve, undo: *undo }, *charge, { step: book, undo: *undo }, *discard] }
    - *enqueue
    - outcomes: [{ label: undo, outcomes: [{ return: 1 }, *discard] }]
    - { reaches: parked, gives: { undoneCount: 1 } }
    - { acted: {}, gives: [reserve, charge, book, undo book, undo charge] }
    - retry: { id: $job.id, skipUndo: $skip }
    - outcomes: [{ label: undo, outcomes: $outcomes }]
    - reaches: dead
    - { acted: {}, gives: $acts }

- name: a child that gives up runs its own undo, and no ancestor repeats it
  steps:
    - deploy:
        =q: [{ call: checkout, queue: =checkout, payload: 1 }]
        =checkout: [{ step: load }, { call: pay, queue: =payment, payload: 1 }]
        =payment: [*charge, *discard]
    - *enqueue
    - reaches: dead
    - { acted: {}, gives: [load, charge, undo charge] }

- name: a child that completes hands its undos to its parent, unless it is detached
  steps:
    - deploy:
        =q:
          - { step: reserve, undo: *undo }
          - { call: pay, queue: =payment, payload: 1 }
          - { start: audit, queue: =audit, payload: 1, detached: true }
          - { result: audit }
          - *discard
        =payment: [*charge]
        =audit: [{ step: log, undo: *undo }]
    - *enqueue
    - reaches: dead
    - { acted: {}, gives: [reserve, charge, log, undo charge, undo reserve] }

- name: a reviewer's refusal throws, so the next step never starts
  steps:
    - deploy: { =q: [*charge, { approval: review, question: Pay? }, { step: pay }] }
    - *enqueue
    - { reaches: held, as: seen }
    - reject: { id: $job.id, holdId: $seen.holds.0.id, note: risky }
    - reaches: dead
    - { steps: { id: $job.id }, gives: { steps: [{ name: charge }, { name: review, state: failed, reason: rejected }] } }
    - { acted: {}, gives: *undone }

- name: a wait throws at its deadline, so the next step never starts
  steps:
    - deploy: { =q: [*charge, { waitFor: paid, timeoutMs: 5000 }, { step: ship }] }
    - *enqueue
    - reaches: waiting
    - advance: 5000
    - reaches: dead
    - { acted: {}, gives: *undone }

- name: rejecting a workflow that an operator has held rolls it back
  steps:
    - deploy: { =q: [*charge, { waitFor: paid }] }
    - *enqueue
    - reaches: waiting
    - hold: { id: $job.id }
    - reject: { id: $job.id }
    - reaches: dead
    - { acted: {}, gives: *undone }

- name: a cancellation rolls back although the deployed handler is broken
  steps:
    - deploy: { =q: [*charge, { waitFor: paid }] }
    - *enqueue
    - reaches: waiting
    - deploy: { =q: [{ throw: a bug }] }
    - &cancel { cancel: { id: $job.id } }
    - reaches: cancelled
    - { acted: {}, gives: *undone }

- name: a cancellation rolls back a job that an outage has parked
  steps:
    - deploy: { =q: [*charge, *exhausts] }
    - *enqueue
    - reaches: parked
    - *cancel
    - reaches: cancelled
    - { acted: {}, gives: [charge, book, book, undo charge] }

- name: no step starts after a cancellation, even after a failure that the handler has caught
  steps:
    - deploy: { =q: [{ try: [*discards], catch: [] }, { step: tax, program: [{ wait: tax }] }, { catchAll: [*charge], catch: [{ step: mail }] }] }
    - *enqueue
    - { event: { event: waiting, label: tax }, as: tax }
    - *cancel
    - finish: { run: $tax.run, outcome: { return: 1 } }
    - reaches: cancelled
    - { acted: {}, gives: [book, tax] }

- name: a cancellation lets the last step finish, and then undoes it
  steps:
    - deploy: { =q: [{ step: charge, undo: *undo, program: [{ wait: charge }] }] }
    - *enqueue
    - { event: { event: waiting, label: charge }, as: running }
    - *cancel
    - { steps: { id: $job.id }, gives: { steps: [{ undos: [{ state: recorded }] }] } }
    - finish: { run: $running.run, outcome: { return: paid } }
    - reaches: cancelled
    - { taken: { event: started, job: { undoing: { completed: true, result: paid } } }, gives: { count: 1 } }
    - { taken: { event: cancelled }, gives: { count: 0 } }

- name: a cancellation undoes a child's running step before the parent's steps
  steps:
    - deploy:
        =q: [*charge, { call: parcel, queue: =child, payload: 1 }]
        =child: [{ step: pack, undo: *undo, program: [{ wait: pack }] }, { step: ship }]
    - *enqueue
    - { event: { event: waiting, label: pack }, as: running }
    - *cancel
    - reaches: rolling_back
    - finish: { run: $running.run, outcome: { return: 1 } }
    - reaches: cancelled
    - { acted: {}, gives: [charge, pack, undo pack, undo charge] }

- name: a cancellation is rejected after a point of no return, unless a person insists
  steps:
    - deploy: { =q: [*charge, { step: ship, irreversible: true }, { waitFor: delivered }] }
    - *enqueue
    - { reaches: waiting, gives: { pointOfNoReturn: ship } }
    - { cancel: { id: $job.id }, fails: WRONG_STATE }
    - cancel: { id: $job.id, undoAnyway: true }
    - reaches: cancelled
    - { acted: {}, gives: [charge, ship, undo charge] }

- name: "a job is {state} if it gives up after an irreversible function has {ended}"
  each:
    - { ended: completed, state: parked, program: [], acts: [charge, ship] }
    - { ended: run out of attempts, state: parked, program: [{ throw: down }], acts: [charge, ship] }
    - { ended: discarded, state: dead, program: [*discard], acts: [charge, ship, undo charge] }
  steps:
    - deploy: { =q: [*charge, { try: [{ step: ship, irreversible: true, attempts: 1, program: $program }], catch: [] }, *discard] }
    - *enqueue
    - reaches: $state
    - { acted: {}, gives: $acts }
