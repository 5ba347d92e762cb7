# Mistakes in the use of steps. Each parks the job at once, undoes nothing, and cannot be caught.
# `steps.yaml` says how to read these cases.
- name: "{what} parks the job with {word}"
  each:
    - what: running two steps at once
      word: OVERLAPPING_CALLS
      call: { parallel: [[{ step: culprit, program: &endless [{ pause: 600000 }] }], [{ step: other, program: *endless }]] }
    - { what: racing a sleep against a wait, word: OVERLAPPING_CALLS, call: { parallel: [[{ sleep: other, ms: 6000 }], [{ waitFor: culprit }]] } }
    - { what: a call inside a step, word: OVERLAPPING_CALLS, call: { step: other, program: [{ sleep: culprit, ms: 1 }] } }
    - { what: the outer job inside a branch, word: OVERLAPPING_CALLS, call: { all: other, branches: { a: [{ outer: [{ step: culprit }] }] } } }
    - { what: a repeated name, word: DUPLICATE_STEP, call: { try: [{ step: culprit }, { sleep: culprit, ms: 0 }], catch: [] } }
    - { what: too many attempts, word: INVALID_STEP, call: { step: culprit, attempts: 5000 } }
    - { what: a name that is too long, word: INVALID_STEP, long: "$long:300", call: { step: "culprit${long}" } }
    - { what: a child with a unique key, word: INVALID_STEP, call: { call: culprit, queue: =child, payload: 1, options: { uniqueKey: k } } }
    - { what: an undo with a unique key, word: INVALID_STEP, call: { step: culprit, undo: { queue: =undo, payload: 1, options: { uniqueKey: k } } } }
    - { what: a result that does not fit its type, word: INVALID_STEP, call: { step: culprit, returns: integer, program: [{ return: text }] } }
    - { what: a function that cancels the job, word: INVALID_STEP, call: { step: culprit, program: [{ cancel: { reason: no } }] } }
    - { what: a function that continues the job, word: INVALID_STEP, call: { step: culprit, program: [{ continue: { checkpoint: 1 } }] } }
  steps:
    - deploy: { =q: [&charge { step: charge, undo: { queue: =undo, payload: 1 } }, { catchAll: [$call], catch: [{ step: refund }] }] }
    - &enqueue { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - { reaches: parked, gives: { undoneCount: 0, error: "/^${word}[^]*culprit/" } }
    - { taken: { event: started }, gives: { count: 1 } }
    - { taken: { event: ran, step: refund }, gives: { count: 0 } }
    - { steps: { id: $job.id }, gives: { steps: { 0: { name: charge, state: completed } } } }

- name: "finally runs after {what}"
  each:
    - { what: a repeated name, call: { step: charge } }
    - { what: an invalid option, call: { step: culprit, attempts: 5000 } }
  steps:
    - deploy: { =q: [*charge, { catchAll: [$call], catch: [] }] }
    - *enqueue
    - reaches: parked
    - event: { event: finally }

- name: "a step that returns {what} parks the job, and runs again with its key after a fix"
  each:
    - { what: NaN, result: { edge: nan } }
    - { what: infinity, result: { edge: infinity } }
    - { what: a value whose content JSON cannot see, result: { edge: opaque } }
    - { what: a map whose keys are not text, result: { edge: odd keys } }
    - { what: a function, result: { edge: function } }
    - { what: too much, result: { text: 4000000 } }
  steps:
    - deploy: { =q: [*charge, { step: ship, attempts: 1, program: [$result] }] }
    - *enqueue
    - { reaches: parked, gives: { error: "/^INVALID_STEP[^]*ship/" } }
    - deploy: { =q: [*charge, { step: ship, attempts: 1 }] }
    - retry: { id: $job.id }
    - reaches: completed
    - { taken: { event: ran, key: "${job.id}/1/ship" }, gives: { count: 2 } }
    - { acted: {}, gives: [charge] }

- name: returning while a call is open parks the job, and aborts the function
  steps:
    - deploy: { =q: [{ background: [{ step: culprit, program: [{ catchAll: *endless, catch: [] }] }] }, { wait: end }] }
    - *enqueue
    - event: { event: ran }
    - outcomes: [{ label: end, outcomes: [{ return: done }] }]
    - { reaches: parked, gives: { error: "/^CALL_NOT_AWAITED[^]*culprit/" } }
    - event: { event: finally }

- name: a call that comes after the job was suspended parks it
  steps:
    - deploy: { =q: [{ background: [{ try: [{ wait: late }], catch: [] }, { step: culprit }] }, { catchAll: [{ waitFor: go }], catch: [] }] }
    - *enqueue
    - reaches: waiting
    - event: { event: finally }
    - outcomes: [{ label: late, outcomes: [{ return: 1 }] }]
    - { reaches: parked, gives: { error: "/^OVERLAPPING_CALLS[^]*culprit/" } }
    - { acted: {}, gives: [] }

- name: more children than a job can have park it, and none of them starts
  steps:
    - deploy: { =q: [{ callAll: parts, queue: =child, payloads: [{ $times: 10001, n: $i }] }] }
    - *enqueue
    - { reaches: parked, gives: { error: /^INVALID_STEP/ } }
    - { fetch: { queues: [=child], waitMs: 0 }, gives: { jobs: [] } }

- name: a child that could never start parks its parent
  steps:
    - deploy: { =q: [{ try: [{ call: culprit, queue: =q, payload: 1, options: { flow: { sequence: { key: k } } } }], catch: [] }] }
    - { enqueue: { queue: =q, payload: 0, options: { flow: { sequence: { key: k } } } }, as: job }
    - { reaches: parked, gives: { error: "/^INVALID_STEP(?=[^]*culprit)(?=[^]*sequence)/" } }
