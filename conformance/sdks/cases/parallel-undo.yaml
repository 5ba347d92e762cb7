# No branch does new work while a catch block undoes the old.
# `group` is Promise.all, a TaskGroup or errgroup.WithContext. DRIVER.md describes the programs.
- name: a signal does not wake a branch of a failed group while the handler undoes its work
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - try: [{ group: [[{ waitFor: seat }, { step: pay }], [&noHotel { step: hotel, attempts: 1, program: [{ wait: hotel }] }]] }]
                catch: [{ step: undo }, { waitFor: undone }, { step: apologize }]
    - &enqueue { enqueue: { queue: =q, payload: 1 }, as: job }
    - &hotelRuns { event: { event: waiting, label: hotel }, as: hotel }
    - &hotelFails { finish: { run: $hotel.run, outcome: { throw: no rooms } } }
    - event: { event: ran, step: undo }
    - signalJob: { id: $job.id, name: seat, value: 1 }
    - &suspended { job: { id: $job.id }, gives: { state: scheduled }, eventually: true }
    - signalJob: { id: $job.id, name: undone, value: 1 }
    - &completed { finished: { id: $job.id }, gives: { state: completed } }
    - { taken: { event: ran, step: pay }, gives: { count: 0 } }

- name: a branch that catches its own failure does not stop the others
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [{ group: [[{ waitFor: seat }, { step: pay }], [{ try: [*noHotel], catch: [{ step: hostel }, { waitFor: bed }] }]] }]
    - *enqueue
    - *hotelRuns
    - *hotelFails
    - event: { event: ran, step: hostel }
    - signalJob: { id: $job.id, name: seat, value: 1 }
    - event: { event: ran, step: pay }
    - signalJob: { id: $job.id, name: bed, value: 1 }
    - *completed

- name: a cancelled job fails by name if its group cuts short a branch that is undoing its work
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - group:
                  - [{ try: [{ waitFor: room }], catch: [{ step: free-hotel }, { waitFor: freed }], cancellable: true, rethrow: true }]
                  - [{ try: [{ waitFor: seat }], catch: [{ step: free-flight }, { waitFor: receipt }, { step: refund }], cancellable: true, rethrow: true }]
    - *enqueue
    - *suspended
    - cancel: { id: $job.id }
    - event: { event: ran, step: free-hotel }
    - event: { event: ran, step: free-flight }
    - *suspended
    - signalJob: { id: $job.id, name: freed, value: 1 }
    - { finished: { id: $job.id }, gives: { state: dead } }
    - { job: { id: $job.id }, gives: { errors: [{ error: "/BRANCH_ABANDONED.*receipt/" }] } }
    - { retry: { id: $job.id, fromStart: true }, fails: WRONG_STATE }
