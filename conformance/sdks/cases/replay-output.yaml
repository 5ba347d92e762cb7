# What a replay writes to the job's output, and what it makes of changed code. STEPS.md has the rules.
- name: text that follows a step appears once, although the attempt fails
  steps:
    - &enqueue { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ step: a }, { write: Hello. }, { data: 7 }, { wait: end }] }] }
    - outcomes: [{ label: end, outcomes: [{ throw: once }, { return: 1 }] }]
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 2 } }
    - output: { id: $job.id }
      gives: { entries: [{ kind: text, text: Hello. }, { kind: data, data: 7 }, { kind: end }] }

- name: text between the start of a child and its result appears once
  steps:
    - *enqueue
    - work:
        worker: =w
        handlers:
          - { queue: =child, program: [{ wait: child }] }
          - { queue: =q, program: [{ start: part, queue: =child, payload: 1 }, { write: Hello. }, { result: part }] }
    - &suspended { job: { id: $job.id }, gives: { state: scheduled }, eventually: true }
    - outcomes: [{ label: child, outcomes: [{ return: 1 }] }]
    - &completes { finished: { id: $job.id }, gives: { state: completed, attempt: 1 } }
    - { output: { id: $job.id }, gives: { entries: [{ kind: text, text: Hello. }, { kind: end }] } }

- name: text that precedes the first step appears once
  steps:
    - *enqueue
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ write: A }, { waitFor: go }, { write: B }] }] }
    - *suspended
    - &go { signalJob: { id: $job.id, name: go, value: 1 } }
    - *completes
    - { output: { id: $job.id }, gives: { entries: [{ text: A }, { text: B, reset: false }, { kind: end }] } }

- name: each text of parallel branches appears once
  steps:
    - *enqueue
    - &token { createJobToken: { id: $job.id }, as: token }
    - &browse { browse: { id: $job.id, token: $token.token } }
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [{ parallel: [[{ waitFor: b }, { write: B }, { waitFor: c }, { write: C }], [{ waitFor: a }, { write: A }]] }]
    - *suspended
    - signalJob: { id: $job.id, name: a, value: 1 }
    - { page: {}, gives: { text: A }, eventually: true }
    - *suspended
    - signalJob: { id: $job.id, name: b, value: 1 }
    - { page: {}, gives: { text: AB }, eventually: true }
    - *suspended
    - signalJob: { id: $job.id, name: c, value: 1 }
    - { page: {}, gives: { text: ABC, seqs: [1, 2, 3, 4], state: completed }, eventually: true }

- name: "a reader sees the new code's text once after {change}"
  each:
    - change: the removal of a step
      old: [{ step: gone }, { write: A }, { waitFor: go }]
      new: [{ write: A }, { waitFor: go }, { write: B }]
      text: AB
    - { change: a change of the text, old: [{ write: A }, { waitFor: go }], new: [{ write: X }, { waitFor: go }, { write: B }], text: XB }
    - { change: the removal of a text, old: [{ write: A }, { write: B }, { waitFor: go }], new: [{ write: A }, { waitFor: go }], text: A }
  steps:
    - *enqueue
    - &runOld { work: { worker: =old, handlers: [{ queue: =q, program: $old }] } }
    - *suspended
    - &stopOld { stop: { worker: =old } }
    - &oldStopped { event: { event: stopped, worker: =old } }
    - *go
    - &runNew { work: { worker: =w, handlers: [{ queue: =q, program: $new }] } }
    - *completes
    - *token
    - *browse
    - { page: {}, gives: { text: $text, state: completed }, eventually: true }

- name: "each log line appears once after {change}"
  each:
    - change: the removal of a step
      old: [{ step: gone }, { log: before }, { waitFor: go }]
      new: [{ log: before }, { waitFor: go }, { log: after }]
    - change: a patch in front of an old line
      old: [{ log: before }, { waitFor: go }]
      new: [{ patched: vat, program: [{ step: vat }] }, { log: before }, { waitFor: go }, { log: after }]
    - change: a new line in front of a new step
      old: [{ log: before }, { waitFor: go }]
      new: [{ log: after }, { step: added }, { waitFor: go }]
    - change: the removal of the last step
      old: [{ step: a }, { log: before }, { waitFor: go }]
      new: [{ step: a }, { log: after }]
  steps:
    - *enqueue
    - *runOld
    - *suspended
    - *stopOld
    - *oldStopped
    - *go
    - *runNew
    - *completes
    - output: { id: $job.id }
      gives: { entries: [{ kind: log, text: before }, { kind: log, text: after }, { kind: end }] }

- name: "a patch after the wait applies, although {what} was removed"
  each:
    - what: an earlier step
      old: [{ step: gone }, { waitFor: go }]
      new: &patchedAfterWait [{ waitFor: go }, { patched: fraud, program: [{ step: check }] }]
    - { what: an earlier patch, old: [{ patched: gone }, { waitFor: go }], new: *patchedAfterWait }
  steps:
    - *enqueue
    - *runOld
    - *suspended
    - *stopOld
    - *oldStopped
    - *go
    - *runNew
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1, result: [1, [null]] } }
    - { taken: { event: ran, step: check }, gives: { count: 1 } }

- name: patches in front of the wait stay false in later replays, and one behind it stays true
  each:
    - old: [{ waitFor: go }]
      new:
        - { patched: vat, program: [{ step: vat }] }
        - { patched: duty, program: [{ step: duty }] }
        - { waitFor: go }
        - { patched: fraud, program: [{ step: check }] }
        - { waitFor: more }
  steps:
    - *enqueue
    - *runOld
    - *suspended
    - *stopOld
    - *oldStopped
    - *go
    - *runNew
    - event: { event: ran, step: check }
    - *suspended
    - signalJob: { id: $job.id, name: more, value: 2 }
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1, result: [false, false, 1, [null], 2] } }
    - &nothingElseRan { taken: { event: ran }, gives: { count: 0 } }

- name: "a patch fails by name if the job's last step was removed, and the handler then {does}"
  each:
    - { does: starts a new step, old: &waits [{ waitFor: go }], new: [{ patched: fraud, program: [{ step: check }] }, { step: pay }] }
    - { does: returns, old: *waits, new: [{ patched: fraud, program: [{ step: check }] }] }
  steps:
    - &enqueueWithBackoff { enqueue: { queue: =q, payload: 1 }, as: job }
    - *runOld
    - *suspended
    - *stopOld
    - *oldStopped
    - *go
    - *runNew
    - job: { id: $job.id }
      gives: { state: retrying, errors: [{ error: "/^(?=.*STEP_CHANGED)(?=.*fraud)/" }] }
      eventually: true
    - { steps: { id: $job.id }, gives: { steps: [{ name: go }] } }
    - *nothingElseRan

- name: a sleep that has become an approval fails the attempt, and is not taken for a timeout
  each: [{ old: [{ sleep: review, ms: 1000 }], new: [{ approval: review, question: Refund? }, { step: refund }] }]
  steps:
    - *enqueueWithBackoff
    - *runOld
    - *suspended
    - *stopOld
    - *oldStopped
    - advance: 1000
    - *runNew
    - job: { id: $job.id }
      gives: { state: retrying, errors: [{ error: "/^(?=.*STEP_CHANGED)(?=.*review)/" }] }
      eventually: true
    - *nothingElseRan

- name: a list of more children than a job can have starts none of them
  steps:
    - *enqueue
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ callAll: part, queue: =child, payloads: [{ $times: 10001, n: $i }] }] }] }
    - finished: { id: $job.id }
      gives: { state: dead, attempt: 1, errors: [{ error: "/^(?=.*TOO_LARGE)(?=.*part)/" }] }
    - { steps: { id: $job.id }, gives: { steps: [] } }
    - { fetch: { queues: [=child], waitMs: 0 }, gives: { jobs: [] } }
