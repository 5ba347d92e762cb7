# A job that fails for good or is cancelled runs the undos of its steps. DRIVER.md describes the programs.
- name: a rollback undoes the failed step and then the earlier ones, and keeps the job's error
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - &charge { step: charge, program: [{ return: 5 }], undo: [] }
              - { write: paid }
              - { step: ship, attempts: 1, program: [{ throw: no courier }], undo: [{ wait: recall }] }
              - { step: invoice, undo: [] }
    - &enqueue { enqueue: { queue: =q, payload: 1 }, as: job }
    - { event: { event: ran, step: charge }, as: charge }
    - { event: { event: ran, step: ship }, as: ship }
    - event: { event: undid, step: ship, completed: false, result: null, originalKey: $ship.key, key: /ship~undo$/ }
    - &recalls { event: { event: waiting, label: recall }, as: recall }
    - &notRefunded { taken: { event: undid, step: charge }, gives: { count: 0 } }
    - &recalled { finish: { run: $recall.run, outcome: { return: 1 } } }
    - event: { event: undid, step: charge, completed: true, result: 5, originalKey: $charge.key }
    - &dead { finished: { id: $job.id }, gives: { state: dead } }
    - { job: { id: $job.id }, gives: { errors: [{ error: /no courier/ }, { error: /no courier/ }] } }
    - &nothingElseUndone { taken: { event: undid }, gives: { count: 0 } }
    - { retry: { id: $job.id }, fails: WRONG_STATE }

- name: a job that completes has no rollback, even after a caught failure
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [*charge, { try: [&fails { step: ship, attempts: 1, program: [{ throw: no courier }] }], catch: [{ step: post }] }]
    - *enqueue
    - { finished: { id: $job.id }, gives: { state: completed } }
    - *nothingElseUndone

- name: a cancellation leads to a rollback, in which no branch goes on
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - group:
                  - [*charge, { waitFor: seat }, { step: ticket, undo: [] }]
                  - [{ step: hotel, undo: [] }, { sleep: pause, ms: 600000 }]
    - *enqueue
    - &suspended { job: { id: $job.id }, gives: { state: scheduled }, eventually: true }
    - cancel: { id: $job.id }
    - event: { event: undid, step: hotel, completed: true }
    - &refunded { event: { event: undid, step: charge, completed: true, result: 5 } }
    - { finished: { id: $job.id }, gives: { state: cancelled } }
    - *nothingElseUndone
    - { taken: { event: ran, step: ticket }, gives: { count: 0 } }

- name: a rollback follows an error outside of steps and a misuse of steps
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =q, program: [*charge, { throw: a bug }] }
          - { queue: =r, program: [*charge, { step: charge, undo: [{ throw: the wrong undo }] }] }
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }, as: job }
    - *refunded
    - *dead
    - { enqueue: { queue: =r, payload: 1 }, as: job }
    - *refunded
    - *dead
    - { job: { id: $job.id }, gives: { errors: [{ error: /DUPLICATE_STEP/ }, { error: /DUPLICATE_STEP/ }] } }
    - { retry: { id: $job.id }, fails: WRONG_STATE }

- name: a rollback stops at a failed undo, ignores a cancellation, and continues after a retry with the same key
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [*charge, { step: pack, undo: [{ wait: recall }] }, *fails] }]
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }, as: job }
    - { event: { event: undid, step: pack }, as: first }
    - *recalls
    - finish: { run: $recall.run, outcome: { throw: the warehouse is closed } }
    - *dead
    - { job: { id: $job.id }, gives: { errors: [{}, { error: "/pack.*charge.*warehouse is closed/" }] } }
    - *notRefunded
    - { retry: { id: $job.id, fromStart: true }, fails: WRONG_STATE }
    - retry: { id: $job.id }
    - event: { event: undid, step: pack, key: $first.key }
    - *recalls
    - cancel: { id: $job.id }
    - *recalled
    - *refunded
    - *dead
    - { taken: { event: ran, step: ship }, gives: { count: 1 } }

- name: a rollback waits for a child that a failed group has left behind, and gives its result to the undo
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =child, program: [{ wait: child }] }
          - queue: =q
            program:
              - group:
                  - [{ call: hotel, queue: =child, payload: 7, undo: [] }, { step: confirm }]
                  - [{ step: flight, attempts: 1, program: [{ wait: flight }] }]
    - *enqueue
    - { event: { event: waiting, label: child }, as: child }
    - { event: { event: waiting, label: flight }, as: flight }
    - finish: { run: $flight.run, outcome: { throw: no flights } }
    - *suspended
    - *nothingElseUndone
    - finish: { run: $child.run, outcome: { return: room 12 } }
    - event: { event: undid, step: hotel, completed: true, result: room 12, payload: 7 }
    - *dead
    - { taken: { event: ran, step: confirm }, gives: { count: 0 } }

- name: a rollback undoes each child of a list, and lets a started child roll back first
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =seat, program: [{ return: booked }] }
          - { queue: =child, program: [{ step: pack, undo: [{ wait: recall }] }, { waitFor: never }] }
          - queue: =q
            program:
              - *charge
              - { callAll: seats, queue: =seat, payloads: [1, 2], shuffle: true, undo: [] }
              - { start: parcel, queue: =child, payload: 1 }
              - { waitFor: go }
              - *fails
    - *enqueue
    - event: { event: ran, step: pack }
    - signalJob: { id: $job.id, name: go, value: 1 }
    - event: { event: undid, step: pack }
    - *recalls
    - *suspended
    - *nothingElseUndone
    - *recalled
    - event: { event: undid, step: seats, payload: 1, result: booked }
    - event: { event: undid, step: seats, payload: 2, result: booked }
    - *refunded
    - *dead

- name: a child that rolls back after its parent's cancellation is not undone again, unlike a child without undos
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =child, program: [{ step: pack, undo: [] }, { waitFor: never }] }
          - { queue: =plain, program: [{ step: label }, { waitFor: never }] }
          - queue: =q
            program:
              - *charge
              - { start: letter, queue: =plain, payload: 1, undo: [] }
              - { call: parcel, queue: =child, payload: 2, undo: [] }
    - *enqueue
    - event: { event: ran, step: label }
    - event: { event: ran, step: pack }
    - cancel: { id: $job.id }
    - { finished: { id: $job.id }, gives: { state: cancelled } }
    - event: { event: undid, step: pack }
    - event: { event: undid, step: letter, completed: false }
    - *refunded
    - *nothingElseUndone

- name: the undo of a call gets a new original key when its job has started again
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =child, program: [{ step: pack }] }
          - queue: =q
            program:
              - { call: parcel, queue: =child, payload: 1, undo: [] }
              - { step: ship, attempts: 1, program: [{ throw: no courier }] }
    - *enqueue
    - event: { event: undid, step: parcel, originalKey: "/\\/1\\/parcel$/" }
    - *dead
    - retry: { id: $job.id, fromStart: true }
    - event: { event: undid, step: parcel, originalKey: "/\\/1\\.1\\/parcel$/" }

- name: the undo of a list runs for the child that has completed, and not for the one that has rolled back
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =seat, program: [{ step: book, attempts: 1, program: [{ wait: book }], undo: [] }] }
          - { queue: =q, program: [{ callAll: seats, queue: =seat, payloads: [1, 2], undo: [] }] }
    - *enqueue
    - &books { event: { event: waiting, label: book }, as: book }
    - finish: { run: $book.run, outcome: { return: booked } }
    - *books
    - finish: { run: $book.run, outcome: { throw: sold out } }
    - *dead
    - event: { event: undid, step: book, completed: false }
    - event: { event: undid, step: seats, completed: true }
    - *nothingElseUndone

- name: an undo that new code adds during a rollback does not run for a child that has rolled back
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =seat, program: [{ step: book, attempts: 1, program: [{ throw: sold out }], undo: [] }] }
          - { queue: =q, ask: true }
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }, as: job }
    - &asks { event: { event: started, job: { id: $job.id } }, as: run }
    - &oldCode { finish: { run: $run.run, outcome: { return: [*charge, { call: seat, queue: =seat, payload: 1 }] } } }
    - *asks
    - *oldCode
    - *asks
    - finish: { run: $run.run, outcome: { return: [*charge, { call: seat, queue: =seat, payload: 1, undo: [] }] } }
    - *dead
    - event: { event: undid, step: book }
    - *refunded
    - *nothingElseUndone

- name: a rollback waits for the undo of a grandchild, although the job between them has no undo
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =child, program: [{ step: pack, undo: [{ wait: recall }] }, { waitFor: never }] }
          - queue: =middle
            program: [{ start: parcel, queue: =child, payload: 1 }, { step: label, attempts: 1, program: [{ wait: label }] }]
          - { queue: =q, program: [*charge, { call: order, queue: =middle, payload: 1 }] }
    - *enqueue
    - event: { event: ran, step: pack }
    - { event: { event: waiting, label: label }, as: label }
    - finish: { run: $label.run, outcome: { throw: no labels } }
    - event: { event: undid, step: pack }
    - *recalls
    - *suspended
    - *nothingElseUndone
    - *recalled
    - *refunded
    - *dead

- name: a rollback runs an undo that new code has added, and names one that it has removed
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, ask: true }] }
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }, as: job }
    - &started { event: { event: started }, as: run }
    - finish: { run: $run.run, outcome: { return: [*charge, { step: pack }, { waitFor: go }] } }
    - *suspended
    - signalJob: { id: $job.id, name: go, value: 1 }
    - *started
    - &newCode { finish: { run: $run.run, outcome: { return: [{ step: charge }, { step: pack, undo: [] }, { waitFor: go }, *fails] } } }
    - *started
    - *newCode
    - event: { event: undid, step: pack, completed: true }
    - *dead
    - { job: { id: $job.id }, gives: { errors: [{}, { error: "/STEP_CHANGED.*charge/" }] } }
