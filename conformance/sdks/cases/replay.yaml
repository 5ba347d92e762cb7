# A replay sees the same results, errors and winners of races as the first execution, or fails and names the step.
# STEPS.md has the rules, and DRIVER.md describes the programs.
- name: a plain retry repeats only the branch that failed, although another branch went on after the failure
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [{ settle: [[{ step: a, program: [{ wait: a }] }], [{ step: b, program: [{ wait: b }] }, { step: c }]] }]
    - &enqueue { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - { event: { event: waiting, label: b }, as: b }
    - outcomes: [{ label: a, outcomes: [{ discard: { cause: broken } }] }]
    - recorded: { id: $job.id, name: a, state: failed }
    - finish: { run: $b.run, outcome: { return: 2 } }
    - { finished: { id: $job.id }, gives: { state: dead } }
    - { taken: { event: ran }, gives: { count: 3 } }
    - retry: { id: $job.id }
    - outcomes: [{ label: a, outcomes: [{ return: 1 }] }]
    - { finished: { id: $job.id }, gives: { state: completed, result: [[[1], [2, null]]] } }
    - { taken: { event: ran }, gives: { count: 1 } }

- name: callAll gives each payload its own result, in whatever order a replay lists them
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =child, echo: true }
          - { queue: =q, program: [{ callAll: part, queue: =child, shuffle: true, payloads: [{ $times: 8, n: $i }] }, { waitFor: go }] }
    - *enqueue
    - { steps: { id: $job.id }, gives: { steps: { length: 9 } }, eventually: true }
    - &suspended { job: { id: $job.id }, gives: { state: scheduled }, eventually: true }
    - &go { signalJob: { id: $job.id, name: go, value: 1 } }
    - { finished: { id: $job.id }, gives: { state: completed, result: [[{ $times: 8, n: $i }], 1] } }
    - { taken: { event: started, job: { queue: =child } }, gives: { count: 8 } }

- name: "callAll runs each child once when its list {does} during the wait"
  each:
    - { does: gains a payload, payloads: [{ to: abe }, { to: ann }, { to: bob }], children: 3 }
    - { does: repeats a payload, payloads: [{ to: bob }, { to: ann }, { to: bob }], children: 3 }
    - { does: loses a payload, payloads: [{ to: bob }], children: 2 }
  steps:
    - work: { worker: =old, handlers: [{ queue: =q, program: [{ callAll: mail, queue: =child, payloads: [{ to: ann }, { to: bob }] }] }] }
    - *enqueue
    - *suspended
    - &stop { stop: { worker: =old } }
    - &stopped { event: { event: stopped, worker: =old } }
    - work:
        worker: =w
        handlers: [{ queue: =child, echo: true }, { queue: =q, program: [{ callAll: mail, queue: =child, payloads: $payloads }] }]
    - { finished: { id: $job.id }, gives: { state: completed, result: [$payloads] } }
    - { steps: { id: $job.id }, gives: { steps: { length: $children } } }

- name: "{what} fails the attempt, and names the step"
  each:
    - what: a call with another payload
      before: { call: culprit, queue: =child, payload: { to: ann } }
      after: { call: culprit, queue: =child, payload: { to: bob } }
    - what: a child in another queue
      before: { start: culprit, queue: =child, payload: { to: ann } }
      after: { start: culprit, queue: =other, payload: { to: ann } }
    - what: a callAll in which one payload has replaced another
      before: { callAll: culprit, queue: =child, payloads: [{ to: ann }, { to: bob }] }
      after: { callAll: culprit, queue: =child, payloads: [{ to: ann }, { to: eve }] }
    - { what: a sleep that has become a wait, before: { sleep: culprit, ms: 60000 }, after: { waitFor: culprit } }
    - { what: a wait that has become a sleep, before: { waitFor: culprit }, after: { sleep: culprit, ms: 1 } }
    - { what: a wait for another signal, before: { waitFor: culprit, signal: payed }, after: { waitFor: culprit, signal: paid } }
    - { what: a wait that has become a question, before: { waitFor: culprit }, after: { approval: culprit, question: Sure? } }
    - { what: a race of other signals, before: { first: culprit, signals: [a, b] }, after: { first: culprit, signals: [a, c] } }
  steps:
    - work: { worker: =old, handlers: [{ queue: =q, program: [{ parallel: [[$before], [{ waitFor: go }]] }] }] }
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - *suspended
    - *stop
    - *stopped
    - *go
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ parallel: [[$after], [{ waitFor: go }]] }, { step: next }] }] }
    - job: { id: $job.id }
      gives: { state: retrying, errors: [{ error: "/^(?=.*STEP_CHANGED)(?=.*culprit)/" }] }
      eventually: true
    - &nothingElseRan { taken: { event: ran }, gives: { count: 0 } }

- name: "a call keeps its child if {what}"
  each:
    - what: only the order of its payload's keys has changed
      before: { call: mail, queue: =child, payload: { to: ann, at: { day: 1, hour: 2 } } }
      after: { call: mail, queue: =child, payload: { at: { hour: 2, day: 1 }, to: ann } }
      result: { to: ann }
    - what: its payload may vary
      before: { call: mail, queue: =child, payload: { to: ann, at: 1 }, payloadMayVary: true }
      after: { call: mail, queue: =child, payload: { to: ann, at: 2 }, payloadMayVary: true }
      result: { at: 1 }
    - what: the option that lets its payloads vary was added later
      before: { callAll: mail, queue: =child, payloads: [{ at: 1 }, { at: 2 }] }
      after: { callAll: mail, queue: =child, payloads: [{ at: 3 }, { at: 4 }], payloadMayVary: true }
      result: [{ at: 1 }, { at: 2 }]
  steps:
    - work: { worker: =old, handlers: [{ queue: =q, program: [$before] }] }
    - *enqueue
    - *suspended
    - *stop
    - *stopped
    - work: { worker: =w, handlers: [{ queue: =child, echo: true }, { queue: =q, program: [$after] }] }
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1, result: [$result] } }

- name: "branches that number their steps get the same numbers in a replay, after {what}"
  each:
    - { what: children, slow: { call: slow, queue: =slow, payload: 1 }, fast: { call: fast, queue: =fast, payload: 1 } }
    - { what: functions, slow: { step: slow, program: [{ wait: slow }] }, fast: { step: fast, program: [{ wait: fast }] } }
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =slow, program: [{ wait: slow }] }
          - { queue: =fast, program: [{ wait: fast }] }
          - queue: =q
            program:
              - parallel:
                  - [$slow, { step: mail, suffix: counter, label: A, program: [{ return: A }] }]
                  - [$fast, { step: mail, suffix: counter, label: B, program: [{ return: B }] }]
              - { waitFor: go }
    - *enqueue
    - outcomes: [{ label: fast, outcomes: [{ return: 2 }] }]
    - event: { event: ran, step: mail-0, label: B }
    - outcomes: [{ label: slow, outcomes: [{ return: 1 }] }]
    - event: { event: ran, step: mail-1, label: A }
    - { steps: { id: $job.id }, gives: { steps: { length: 5 } }, eventually: true }
    - *suspended
    - *go
    - { finished: { id: $job.id }, gives: { state: completed, result: [[[1, A], [2, B]], 1] } }
    - { taken: { event: ran, label: A }, gives: { count: 0 } }
    - { taken: { event: ran, label: B }, gives: { count: 0 } }

- name: a signal that has won a race wins it again after the timer has fired
  steps:
    - &race
      work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - { race: [[{ sleep: limit, ms: 4000 }], [{ waitFor: paid }]], then: [[{ step: cancel }], [{ step: ship }]] }
              - { sleep: rest, ms: 5000 }
    - *enqueue
    - &racing { steps: { id: $job.id }, gives: { steps: { length: 2 } }, eventually: true }
    - *suspended
    - &pay { signalJob: { id: $job.id, name: paid, value: 1 } }
    - event: { event: ran, step: ship }
    - &resting { steps: { id: $job.id }, gives: { steps: { length: 4 } }, eventually: true }
    - *suspended
    - advance: 5000
    - { finished: { id: $job.id }, gives: { state: completed, result: [{ winner: 1 }, null] } }
    - *nothingElseRan

- name: a timer that has won a race wins it again after the signal has arrived
  steps:
    - *race
    - *enqueue
    - *racing
    - *suspended
    - advance: 4000
    - event: { event: ran, step: cancel }
    - *resting
    - *pay
    - *suspended
    - advance: 5000
    - &firstWon { finished: { id: $job.id }, gives: { state: completed, result: [{ winner: 0 }, null] } }
    - *nothingElseRan

- name: a branch that has won a race wins it again, although it is slow to reach its step
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - race: [[{ pause: 100 }, { step: quote, program: [{ wait: quote }] }], [{ step: fallback, program: [{ wait: fallback }] }]]
                then: [[{ step: ship }], [{ step: cancel }]]
              - { sleep: rest, ms: 5000 }
    - *enqueue
    - { event: { event: waiting, label: fallback }, as: fallback }
    - outcomes: [{ label: quote, outcomes: [{ return: 1 }] }]
    - event: { event: ran, step: ship }
    - finish: { run: $fallback.run, outcome: { return: 1 } }
    - *suspended
    - advance: 5000
    - *firstWon
    - { taken: { event: ran, step: cancel }, gives: { count: 0 } }

- name: a branch that has won a race wins it again, although new code has added a step to it
  steps:
    - work:
        worker: =old
        handlers:
          - queue: =q
            program:
              - race: [[{ waitFor: paid }], [{ sleep: limit, ms: 4000 }]]
                then: &shipOrCancel [[{ step: ship }], [{ step: cancel }]]
              - { sleep: rest, ms: 5000 }
    - *enqueue
    - *racing
    - *suspended
    - *pay
    - event: { event: ran, step: ship }
    - *resting
    - *suspended
    - *stop
    - *stopped
    - advance: 5000
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - race: [[{ waitFor: paid }, { step: audit, program: [{ pause: 20 }] }], [{ sleep: limit, ms: 4000 }]]
                then: *shipOrCancel
              - { sleep: rest, ms: 5000 }
    - *firstWon
    - { taken: { event: ran, step: cancel }, gives: { count: 0 } }

- name: "the loser of a race does not win while the winner waits for {what} that new code has added"
  each:
    - { what: a sleep, added: { sleep: added, ms: 60000 }, meanwhile: { state: scheduled } }
    - what: a signal
      added: { waitFor: added, signal: go }
      meanwhile: { state: retrying, errors: [{ error: '/^(?=.*STEP_CHANGED)(?=.*"added")(?=.*[pP]atched)/' }] }
  steps:
    - &beforeAdding
      work:
        worker: =old
        handlers:
          - queue: =q
            program: [{ race: [[{ waitFor: paid }], [{ sleep: limit, ms: 60000 }]], then: *shipOrCancel }, { waitFor: rest }]
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - *racing
    - *suspended
    - *stop
    - *stopped
    # Both waits finish before the handler can cancel the loser.
    - *pay
    - advance: 60000
    - recorded: { id: $job.id, name: limit, state: completed }
    - *beforeAdding
    - *resting
    - *suspended
    - *stop
    - *stopped
    - signalJob: { id: $job.id, name: rest, value: null }
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [{ race: [[{ waitFor: paid }, $added], [{ sleep: limit, ms: 60000 }]], then: *shipOrCancel }, { waitFor: rest }]
    - recorded: { id: $job.id, name: added, state: open }
    - { job: { id: $job.id }, gives: $meanwhile, eventually: true }
    - *go
    - advance: 60000
    - *firstWon
    - { taken: { event: ran, step: cancel }, gives: { count: 0 } }

- name: "the winner of a race wins it again, although new code has added {what} in front of its slow read"
  each:
    - { what: a function, added: { step: added }, state: completed }
    - { what: a sleep, added: { sleep: added, ms: 60000 }, state: open }
  steps:
    - work:
        worker: =old
        handlers:
          - queue: =q
            # This leaves the records of a race in which "remind" has finished during the read in front of "paid".
            program: [{ step: remind }, { race: [[{ waitFor: paid }], [{ sleep: limit, ms: 60000 }]] }]
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - event: { event: ran, step: remind }
    - recorded: { id: $job.id, name: limit, state: open }
    - recorded: { id: $job.id, name: paid, state: open }
    - *suspended
    - *stop
    - *stopped
    - *pay
    - advance: 60000
    - recorded: { id: $job.id, name: limit, state: completed }
    - work:
        worker: =old
        handlers:
          - queue: =q
            program:
              - race: [[{ waitFor: paid }], &remindAndWait [{ step: remind }, { sleep: limit, ms: 60000 }]]
                then: *shipOrCancel
              - { waitFor: rest }
    - recorded: { id: $job.id, name: rest, state: open }
    - *suspended
    - *stop
    - *stopped
    - signalJob: { id: $job.id, name: rest, value: null }
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - { race: [[$added, { pause: 20 }, { waitFor: paid }], *remindAndWait], then: *shipOrCancel }
              - { waitFor: rest }
    - recorded: { id: $job.id, name: added, state: $state }
    - { job: { id: $job.id }, gives: { state: '/^(scheduled|completed)$/' }, eventually: true }
    - advance: 60000
    - *firstWon
    - { taken: { event: ran, step: cancel }, gives: { count: 0 } }

- name: parallel steps that both fail throw the same error in a replay
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - try: [{ group: [[{ step: a, program: [{ wait: a }] }], [{ step: b, program: [{ wait: b }] }]] }]
                catch: [{ step: undo }]
              - { waitFor: go }
    - *enqueue
    - { event: { event: waiting, label: a }, as: a }
    - outcomes: [{ label: b, outcomes: [{ discard: { cause: first } }] }]
    - recorded: { id: $job.id, name: b, state: failed }
    - finish: { run: $a.run, outcome: { discard: { cause: second } } }
    - *suspended
    - *go
    - { finished: { id: $job.id }, gives: { state: completed, result: [{ failed: b }, 1] } }
    - { taken: { event: ran }, gives: { count: 3 } }

- name: a wait that has lost a race leaves the signal to the next wait
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [{ race: [[{ sleep: limit, ms: 4000 }], [{ waitFor: paid }]] }, { waitFor: again, signal: paid }] }]
    - *enqueue
    - *racing
    - *suspended
    - advance: 4000
    - { steps: { id: $job.id }, gives: { steps: { length: 3 } }, eventually: true }
    - *suspended
    - *pay
    - { finished: { id: $job.id }, gives: { state: completed, result: [{ winner: 0 }, 1] } }

- name: a failure is caught only after the parallel function has been recorded, which never starts again
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - try: [{ group: [[{ step: hotel, program: [{ wait: hotel }] }], [{ step: flight, program: [{ wait: flight }] }]] }]
                catch: [{ step: undo }]
              - { waitFor: go }
    - *enqueue
    - { event: { event: waiting, label: hotel }, as: hotel }
    - outcomes: [{ label: flight, outcomes: [{ discard: { cause: sold out } }] }]
    - recorded: { id: $job.id, name: flight, state: failed }
    - pause: 100
    - { taken: { event: ran, step: undo }, gives: { count: 0 } }
    - finish: { run: $hotel.run, outcome: { return: booked } }
    - *suspended
    - *go
    - { finished: { id: $job.id }, gives: { state: completed, result: [{ failed: flight }, 1] } }
    - { taken: { event: ran }, gives: { count: 3 } }

- name: a function that has lost a race never starts again
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - { race: [[{ step: slow, program: [{ wait: slow }] }], [{ step: fast, program: [{ wait: fast }] }]] }
              - { waitFor: go }
    - *enqueue
    - { event: { event: waiting, label: slow }, as: slow }
    - outcomes: [{ label: fast, outcomes: [{ return: 1 }] }]
    - recorded: { id: $job.id, name: go, state: open }
    - finish: { run: $slow.run, outcome: { discard: { cause: aborted } } }
    - *suspended
    - *go
    - { finished: { id: $job.id }, gives: { state: completed, result: [{ winner: 1 }, 1] } }
    - { taken: { event: ran, step: slow }, gives: { count: 1 } }

- name: "new code after a wait is patched in, although {what} was removed"
  each:
    - { what: an earlier step, before: [{ step: removed }, &read { try: [{ wait: read }], catch: [] }, { waitFor: go }] }
    - { what: a parallel step, before: [{ parallel: [[{ step: removed }], [*read, { waitFor: go }]] }] }
  steps:
    - work: { worker: =old, handlers: [{ queue: =q, program: $before }] }
    - *enqueue
    - recorded: { id: $job.id, name: removed, state: completed }
    - outcomes: [{ label: read, outcomes: [{ return: 1 }] }]
    - *suspended
    - *stop
    - *stopped
    - *go
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ waitFor: go }, { patched: fraud, program: [{ step: check }] }] }] }
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1 } }
    - { taken: { event: ran, step: check }, gives: { count: 1 } }

- name: "a patch stays out of a job that has passed it, although {what} was added before it"
  each: [{ what: a sleep, added: { sleep: added, ms: 0 } }, { what: a child, added: { start: added, queue: =child, payload: 1 } }]
  steps:
    - work: { worker: =old, handlers: [{ queue: =q, program: [{ waitFor: go }] }] }
    - *enqueue
    - *suspended
    - *stop
    - *stopped
    - work: { worker: =old, handlers: [{ queue: =q, program: [$added, { waitFor: go }, { step: ship, program: [{ snooze: { delayMs: 1000 } }] }] }] }
    - *go
    - event: { event: ran, step: ship }
    - *suspended
    - *stop
    - *stopped
    - advance: 1000
    - work: { worker: =w, handlers: [{ queue: =q, program: [$added, { patched: fraud, program: [{ step: check }] }, { waitFor: go }] }] }
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1 } }
    - *nothingElseRan

- name: a new step directly after a new patch fails an older job with an error that names the remedy
  steps:
    - work: { worker: =old, handlers: [{ queue: =q, program: [{ waitFor: go }] }] }
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }, as: job }
    - *suspended
    - *stop
    - *stopped
    - *go
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ patched: fraud, program: [{ step: check }] }, { step: added }, { waitFor: go }] }] }
    - { finished: { id: $job.id }, gives: { state: dead, errors: [{ error: "/put that step behind .* too/" }] } }
    - *nothingElseRan

- name: a step with a random name does not give a failing step new attempts
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ step: id, suffix: random }, { step: ship, program: [{ throw: broken }] }] }] }
    - *enqueue
    - { finished: { id: $job.id }, gives: { state: dead, attempt: 3 } }
    - { taken: { event: ran, step: ship }, gives: { count: 3 } }

- name: "a branch reaches its step beside a wait, after {what}"
  each:
    - { what: a slow read, how: parallel, read: { pause: 200 } }
    - { what: a slow read in a group, how: group, read: { pause: 200 } }
    - { what: a slow read that cannot be cancelled, how: group, read: { pause: 200, stubborn: true } }
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ $how: [[{ waitFor: go }], [$read, { step: send }]] }] }] }
    - *enqueue
    - event: { event: ran, step: send }
    - *go
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1 } }
    - *nothingElseRan
