# Groups: their functions run in parallel, and their branches take turns. `steps.yaml` says how to read these cases.
- name: all runs its functions in parallel, and returns the results by key
  steps:
    - deploy:
        =q:
          - all: pre/pare
            branches:
              50%: [{ step: a/b, program: [{ wait: a }] }]
              rest: [{ map: each, items: [x], program: [{ item: true }, { step: b, program: [{ wait: b }] }] }]
    - &enqueue { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - { event: { event: waiting, label: a }, as: a }
    - outcomes: [{ label: b, outcomes: [{ return: 2 }] }]
    - finish: { run: $a.run, outcome: { return: 1 } }
    - { reaches: completed, gives: { result: [{ 50%: [1], rest: [[[x, 2]]] }] } }
    - steps: { id: $job.id }
      gives:
        steps:
          - { name: pre%2Fpare, kind: group }
          - { name: pre%2Fpare/50%25/a%2Fb, branch: pre%2Fpare/50%25/ }
          - { name: pre%2Fpare/rest/each, kind: group, branch: pre%2Fpare/rest/ }
          - { name: pre%2Fpare/rest/each/0/b, branch: pre%2Fpare/rest/each/0/ }

- name: an empty group ends at once
  steps:
    - deploy: { =q: [{ all: a, branches: {} }, { map: b, items: [], program: [] }, { callAll: c, queue: =child, payloads: [] }] }
    - *enqueue
    - { reaches: completed, gives: { result: [{}, [], []] } }

- name: a replay delivers outcomes in the order in which they were recorded
  steps:
    - deploy:
        =q:
          - all: quotes
            branches:
              a: [{ step: a, program: [{ wait: a }] }, { push: a }]
              b: [{ waitFor: b }, { push: b }]
              c: [{ step: c, program: [{ wait: c }] }, { push: c }]
          - { waitFor: go }
          - { push: end }
    - *enqueue
    - outcomes: [{ label: c, outcomes: [{ return: 1 }] }]
    - recorded: { id: $job.id, name: quotes/c/c, state: completed }
    - signalJob: { id: $job.id, name: b, value: 1 }
    - outcomes: [{ label: a, outcomes: [{ return: 1 }] }]
    - reaches: waiting
    - signalJob: { id: $job.id, name: go, value: 1 }
    - { reaches: completed, gives: { result: { 2: [c, b, a, end] } } }

- name: a branch keeps its turn until it makes a call
  steps:
    - deploy:
        =q:
          - all: both
            branches:
              a: [{ push: a1 }, { pause: 20 }, { push: a2 }, { step: a }]
              b: [{ push: b1 }, { pause: 1 }, { push: b2 }]
          - { push: end }
    - *enqueue
    - { reaches: completed, gives: { result: { 1: [a1, a2, b1, b2, end] } } }

- name: a map keeps the concurrency with which it started
  steps:
    - deploy: { =q: [{ map: each, items: [a, b, c, d], concurrency: 2, program: &one [{ item: true }, { waitFor: go }] }] }
    - *enqueue
    - reaches: waiting
    - { steps: { id: $job.id }, gives: { steps: { length: 3 } } }
    - deploy: { =q: [{ map: each, items: [a, b, c, d], concurrency: 4, program: *one }] }
    - signalJob: { id: $job.id, name: go, value: 1 }
    - reaches: waiting
    - { steps: { id: $job.id }, gives: { steps: { length: 4 } } }
    - signalJob: { id: $job.id, name: go, value: 2 }
    - signalJob: { id: $job.id, name: go, value: 3 }
    - signalJob: { id: $job.id, name: go, value: 4 }
    - { reaches: completed, gives: { result: [[[a, 1], [b, 2], [c, 3], [d, 4]]] } }

- name: "a branch goes on after {what} while another branch's function is running"
  each:
    - { what: a signal, call: { waitFor: go } }
    - { what: a sleep, call: { sleep: go, ms: 1000 } }
    - { what: a backoff, call: { step: go, program: [{ failFirst: 1 }] } }
  steps:
    - deploy:
        =q:
          - all: both
            branches:
              a: [$call, { step: next }]
              b: [{ step: slow, program: [{ wait: slow }] }]
    - { enqueue: { queue: =q, payload: 1, options: { backoff: fixed, backoffBaseMs: 1000 } }, as: job }
    - { event: { event: waiting, label: slow }, as: slow }
    - { rest: { path: "jobs/${job.id}/steps" }, gives: { text: '/"deadline"/' }, eventually: true }
    - advance: 1000
    - signalJob: { id: $job.id, name: go, value: 1 }
    - recorded: { id: $job.id, name: both/a/next, state: completed }
    - finish: { run: $slow.run, outcome: { return: 1 } }
    - { reaches: completed, gives: { attempt: 1 } }
    - { taken: { event: started }, gives: { count: 1 } }

- name: a catch block runs after every branch has ended
  steps:
    - deploy:
        =q:
          - try:
              - all: order
                branches:
                  money: [{ step: charge, program: [{ discard: { cause: declined } }] }]
                  parcel: [{ sleep: pack, ms: 500 }, { step: ship }]
            catch: [{ step: recall }]
    - *enqueue
    - reaches: waiting
    - advance: 500
    - { reaches: completed, gives: { result: [{ failed: order/money/charge }] } }
    - { acted: {}, gives: [charge, ship, recall] }

- name: a group begins no more branches after one has thrown
  steps:
    - deploy: { =q: [{ map: each, items: [a, b], concurrency: 1, program: [{ step: pay, program: [{ discard: { cause: declined } }] }] }] }
    - *enqueue
    - reaches: dead
    - { acted: {}, gives: [pay] }

- name: a group begins no more branches after one has thrown without making a call
  steps:
    - deploy: { =q: [{ all: both, branches: { a: [{ discard: { cause: invalid } }], b: [{ step: pay }] } }] }
    - *enqueue
    - reaches: dead
    - { acted: {}, gives: [] }

# The branch `a` ends after the branch `b`.
- name: "a group throws {what}"
  each:
    - what: an ordinary error before a decision
      first: &discards { step: pay, program: [{ discard: { cause: declined } }] }
      second: { throw: a bug }
      state: parked
      gives: { error: /a bug/ }
    - what: a decision before exhausted
      first: &exhausts { step: pay, attempts: 1, program: [{ throw: down }] }
      second: *discards
      state: completed
      gives: { result: [{ failed: both/a/pay, reason: discarded }] }
    - what: a failure before an outcome that would end the job or its iteration well
      first: { continue: { checkpoint: 1 } }
      second: *exhausts
      state: completed
      gives: { result: [{ failed: both/a/pay, reason: exhausted }] }
    - what: the first of two decisions
      first: *discards
      second: { waitFor: pay, timeoutMs: 0 }
      state: completed
      gives: { result: [{ failed: both/b/pay, reason: discarded }] }
    - what: the first of two exhausted steps
      first: *exhausts
      second: *exhausts
      state: completed
      gives: { result: [{ failed: both/b/pay, reason: exhausted }] }
  steps:
    - deploy: { =q: [{ try: [{ all: both, branches: { a: [{ waitFor: go }, $second], b: [$first] } }], catch: [], details: true }] }
    - *enqueue
    - reaches: waiting
    - signalJob: { id: $job.id, name: go, value: 1 }
    - { reaches: $state, gives: $gives }

- name: callAll wakes its job once for 300 children, and returns their results in order
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =child, echo: true }
          - { queue: =q, program: [{ callAll: part, queue: =child, payloads: [{ $times: 300, n: $i }] }] }
    - *enqueue
    - { reaches: completed, gives: { result: [[{ $times: 300, n: $i }]] } }
    - { taken: { event: started, job: { id: $job.id } }, gives: { count: 1..2 } }

- name: "after a long replay, a map over quick children {what}"
  each:
    - { what: goes on without replays, options: {}, starts: 2..5 }
    - { what: is suspended at each wait if its job has a time limit, options: { timeLimitMs: 60000 }, starts: 8 }
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =child, echo: true }
          - queue: =q
            program:
              - pause: 500
              - { callAll: part, queue: =child, payloads: [{ $times: 100, n: $i }] }
              - { map: each, items: [{ $times: 6, n: $i }], concurrency: 1, program: [{ call: one, queue: =child, payload: { n: 1 } }] }
    - { enqueue: { queue: =q, payload: 1, options: $options }, as: job }
    - reaches: completed
    - { taken: { event: started, job: { id: $job.id } }, gives: { count: $starts } }

- name: callAll throws after its last child, and prefers a decision
  steps:
    - deploy:
        =q: [{ try: [{ callAll: part, queue: =child, payloads: [0, 1], options: { maxAttempts: 1 } }], catch: [], details: true }]
    - work: { worker: =w, handlers: [{ queue: =child }] }
    - *enqueue
    - { event: { event: started, job: { queue: =child, payload: 1 } }, as: second }
    - { event: { event: started, job: { queue: =child } }, as: first }
    - finish: { run: $first.run, outcome: { throw: down } }
    - recorded: { id: $job.id, name: part/0, state: failed }
    - reaches: waiting
    - finish: { run: $second.run, outcome: { discard: { cause: declined } } }
    - { reaches: completed, gives: { result: [{ failed: part/1, reason: discarded }] } }

- name: a branch that keeps its turn for a minute fails the attempt
  tags: [slow]
  steps:
    - deploy: { =q: [{ all: both, branches: { a: [{ pause: 600000 }], b: [] } }] }
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - { reaches: retrying, gives: { error: /BRANCH_BLOCKED/ }, withinMs: 180000 }
