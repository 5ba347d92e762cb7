# Parallel branches undo their own work, and the first to pass its error on must not stop the others. `parallel` is Promise.all,
# asyncio.gather or a WaitGroup, and `group` is a TaskGroup or errgroup.WithContext. DRIVER.md describes the programs.
- name: "all branches of {join} finish {what} after a cancellation"
  each:
    - join: parallel
      what: their functions
      program:
        parallel: &functions
          - &hotel [{ try: [{ step: hotel }, { waitFor: room }], catch: [{ step: void-hotel }, { step: free-hotel }], cancellable: true, rethrow: true }]
          - [{ try: &flight [{ step: flight }, { waitFor: seat }], catch: &undo [{ step: refund, program: [{ pause: 1 }] }, { step: free-flight }], cancellable: true, rethrow: true }]
    - { join: group, what: their functions, program: { group: *functions } }
    - join: parallel
      what: a child
      program:
        parallel: &children
          - *hotel
          - [{ try: *flight, catch: [&repay { call: repay, queue: =child, payload: 1 }, { step: free-flight }], cancellable: true, rethrow: true }]
    - { join: group, what: a child, program: { group: *children } }
    - { join: group, what: a child inside another catch block, program: { try: [{ group: *children }], catch: [{ step: apologize }], cancellable: true } }
    - join: group
      what: their own groups
      program:
        group:
          - *hotel
          - - try: [{ group: [*flight, [{ waitFor: meal }]] }]
              catch: [{ group: [[*repay], [{ step: tell }]] }, { step: free-flight }]
              cancellable: true
              rethrow: true
    - join: parallel
      what: their functions, but not the loser of a race,
      program: { try: [{ parallel: *functions }], catch: [{ race: [[{ step: apologize }], [{ waitFor: never }]] }], cancellable: true, rethrow: true }
    - { join: race, what: their functions, program: { race: *functions } }
  steps:
    - &work { work: { worker: =w, handlers: [{ queue: =q, program: [$program] }, &child { queue: =child, program: [{ step: refund }] }] } }
    - &enqueue { enqueue: { queue: =q, payload: 1 }, as: job }
    - event: { event: ran, step: hotel }
    - event: { event: ran, step: flight }
    - { job: { id: $job.id }, gives: { state: scheduled }, eventually: true }
    - cancel: { id: $job.id }
    - { finished: { id: $job.id }, gives: { state: cancelled } }
    - &hotelFreed { taken: { event: ran, step: free-hotel }, gives: { count: 1 } }
    - &refunded { taken: { event: ran, step: refund }, gives: { count: 1 } }
    - &flightFreed { taken: { event: ran, step: free-flight }, gives: { count: 1 } }

- name: "two failed branches of {join} finish {what}"
  each:
    - join: parallel
      what: their functions
      program:
        parallel:
          - &noHotel [{ try: [{ step: hotel, attempts: 1, program: [{ wait: hotel }] }], catch: [{ step: void-hotel }, { step: free-hotel }], rethrow: true }]
          - &noFlight [{ try: &failingFlight [{ step: flight, attempts: 1, program: [{ wait: flight }] }], catch: *undo, rethrow: true }]
    - { join: group, what: their functions, program: { group: [*noHotel, *noFlight, &waiting [{ waitFor: never }]] } }
    - join: group
      what: a child
      program: { group: [*noHotel, &repaidFlight [{ try: *failingFlight, catch: [*repay, { step: free-flight }], rethrow: true }], *waiting] }
    - { join: parallel, what: a child inside another catch block, program: { try: [{ parallel: [*noHotel, *repaidFlight] }], catch: [{ step: apologize }], rethrow: true } }
    - { join: group, what: a child inside another catch block, program: { try: [{ group: [*noHotel, *repaidFlight, *waiting] }], catch: [{ step: apologize }], rethrow: true } }
  steps:
    - *work
    - *enqueue
    - &hotelRuns { event: { event: waiting, label: hotel }, as: hotel }
    - &flightRuns { event: { event: waiting, label: flight }, as: flight }
    - &failHotel { finish: { run: $hotel.run, outcome: { throw: no rooms } } }
    - &failFlight { finish: { run: $flight.run, outcome: { throw: no seats } } }
    - &dead { finished: { id: $job.id }, gives: { state: dead } }
    - *hotelFreed
    - *refunded
    - *flightFreed

- name: a failed job does not wait for a signal in another failed branch, and a plain retry with corrected code continues that wait
  steps:
    - work:
        worker: =old
        handlers:
          - queue: =q
            program:
              - try: [{ group: &confirmed [*noHotel, [{ try: *failingFlight, catch: [{ step: refund }, { waitFor: receipt }, { step: free-flight }], rethrow: true }]] }]
                catch: [{ step: apologize }]
                rethrow: true
    - *enqueue
    - *hotelRuns
    - *flightRuns
    - *failHotel
    - *failFlight
    - *dead
    - { job: { id: $job.id }, gives: { errors: [{ error: "/UNDO_INTERRUPTED.*receipt/" }] } }
    - stop: { worker: =old }
    - event: { event: stopped, worker: =old }
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ try: [{ settle: *confirmed }], catch: [{ step: apologize }], rethrow: true }] }] }
    - retry: { id: $job.id }
    - signalJob: { id: $job.id, name: receipt, value: 1 }
    - *dead
    - *hotelFreed
    - *refunded
    - *flightFreed

- name: a failure that was caught before a group started does not keep that group's other branches going
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - try: [{ step: train, attempts: 1, program: [{ throw: no trains }] }]
                catch: [{ group: [[{ call: ship, queue: =nobody, payload: 1 }], *noHotel] }]
    - *enqueue
    - *hotelRuns
    - *failHotel
    - *dead
    - *hotelFreed
