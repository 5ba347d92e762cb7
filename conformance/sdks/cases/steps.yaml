# What each call of a workflow does. The handlers run programs, which DRIVER.md describes, and `play-steps.ts` has the verbs
# `deploy`, `reaches` and `acted`. Jobs have three attempts, which is the default.
- name: one worker slot runs a step, children, an approval, a signal and a sleep
  steps:
    - &enqueue { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - signalJob: { id: $job.id, name: paid, value: true }
    - work:
        worker: =w
        options: { concurrency: 1 }
        handlers:
          - { queue: =child, echo: true }
          - queue: =q
            program:
              - { step: draft, program: [{ return: On crows }] }
              - { callAll: translate, queue: =child, payloads: [{ to: de }, { to: fr }] }
              - { approval: review, question: Publish?, timeoutMs: 86400000 }
              - { waitFor: paid, timeoutMs: 3600000 }
              - { sleep: embargo, ms: 1000 }
    - { reaches: held, gives: { holds: [{ kind: question, step: review, reason: Publish? }] }, as: seen }
    - { search: { filter: { queue: =q, holdKind: [question] } }, gives: { ids: [$job.id] }, eventually: true }
    - approve: { id: $job.id, holdId: $seen.holds.0.id, note: fine }
    - reaches: waiting
    - advance: 1000
    - reaches: completed
      gives: { attempt: 1, result: [On crows, [{ to: de }, { to: fr }], { actor: admin, note: fine }, true, null] }
    - steps: { id: $job.id }
      gives:
        unreadSignals: []
        steps:
          - { name: draft, kind: run, state: completed, result: On crows, key: "${job.id}/1/draft" }
          - { name: translate, kind: group }
          - { name: translate/0, kind: call, childJobId: $any, branch: null }
          - { name: translate/1, kind: call, result: { to: fr } }
          - { name: review, kind: question, holdId: $seen.holds.0.id }
          - { name: paid, kind: wait }
          - { name: embargo, kind: sleep }
    - { acted: {}, gives: [draft] }

# A job can move between workers of different languages, so all SDKs must compute the same values.
- name: every SDK records the same fingerprints
  steps:
    - deploy:
        =q:
          - { start: one, queue: elsewhere, payload: { b: [1, 2.5, null], a: "é<" } }
          - { map: each, items: [{ b: 1, a: 2 }], program: [] }
          - { first: race, signals: [stop, go], children: [one], timeoutMs: 0 }
          - { approval: review, question: Sure? }
    - *enqueue
    - reaches: held
    - rest: { path: "jobs/${job.id}/steps" }
      gives:
        json:
          steps:
            - { name: one, fingerprint: "adb755164fe64119", fingerprint_fields: '{"a":0,"b":0}' }
            - { name: each, fingerprint: "82c9656ed6aa58d0" }
            - { name: race, fingerprint: "118b6b6f0befb321" }
            - { name: review, fingerprint: "cf7c3bacddec7403" }
    - cancel: { id: $job.id }

- name: every step has its own attempts, and keeps its key
  steps:
    - deploy: { =q: [{ step: a, program: [{ failFirst: 2 }] }, { step: b, attempts: 5, program: [{ failFirst: 4 }] }] }
    - *enqueue
    - reaches: completed
    - event: { event: ran, key: "${job.id}/1/a", attempt: 1 }
    - event: { event: ran, key: "${job.id}/1/a", attempt: 3 }
    - event: { event: ran, key: "${job.id}/1/b", attempt: 5 }
    - { acted: {}, gives: [a, b, b, b, b] }

- name: "a function that ends with {what} runs again after its delay"
  each:
    - { what: an error, outcome: { throw: busy }, ms: 7000, attempt: 2 }
    - { what: retry, outcome: { retry: { afterMs: 2500, cause: busy } }, ms: 2500, attempt: 2 }
    - { what: snooze, outcome: { snooze: { delayMs: 90000 } }, ms: 90000, attempt: 1 }
    - { what: rateLimited, outcome: { rateLimited: { limit: =api, pauseMs: 30000 } }, ms: 30000, attempt: 1 }
  steps:
    - limits.put: { name: =api, queues: [=q], rate: 100, periodMs: 1000 }
    - deploy: { =q: [{ step: ship, program: [{ wait: ship }] }] }
    - { enqueue: { queue: =q, payload: 1, options: { backoff: fixed, backoffBaseMs: 7000, flow: { limits: { =api: {} } } } }, as: job }
    - outcomes: [{ label: ship, outcomes: [$outcome] }]
    - reaches: waiting
    - advance: { ms: $ms, less: 1 }
    - { job: { id: $job.id }, gives: { state: waiting } }
    - { acted: {}, gives: [ship] }
    - advance: 1
    - { event: { event: ran }, gives: { key: "${job.id}/1/ship", attempt: $attempt } }
    - outcomes: [{ label: ship, outcomes: [{ return: shipped }] }]
    - { reaches: completed, gives: { result: [shipped] } }

- name: a function that ends with rateLimited pauses its limit for other jobs
  steps:
    - limits.put: { name: =api, queues: [=q, =other], rate: 100, periodMs: 1000 }
    - deploy: { =q: [{ step: ship, program: [{ rateLimited: { limit: =api, pauseMs: 30000 } }] }] }
    - { enqueue: { queue: =q, payload: 1, options: &limited { flow: { limits: { =api: {} } } } }, as: job }
    - reaches: waiting
    - enqueue: { queue: =other, payload: 1, options: *limited }
    - { fetch: { queues: [=other], waitMs: 0 }, gives: { jobs: [] } }

- name: a function that ends with release runs again without using an attempt
  steps:
    - deploy: { =q: [{ step: ship, attempts: 1, program: [{ wait: ship }] }] }
    - *enqueue
    - outcomes: [{ label: ship, outcomes: [{ release: {} }, { return: shipped }] }]
    - { reaches: completed, gives: { result: [shipped] } }

- name: "the handler catches {what} as {reason}, and sees the same failure in a replay"
  each:
    - { what: a step without attempts left, reason: exhausted, call: { step: ship, program: [{ throw: no stock }] } }
    - { what: a step that crashes, reason: exhausted, call: { step: ship, attempts: 1, program: [{ crash: no stock }] } }
    - { what: a step that discards, reason: discarded, call: { step: ship, program: [{ discard: { cause: no stock } }] } }
    - { what: a wait without a signal, reason: timed_out, call: { waitFor: ship, timeoutMs: 0 } }
    - { what: a question without an answer, reason: timed_out, call: { approval: ship, question: Ship?, timeoutMs: 0 } }
    - { what: a child without attempts left, reason: exhausted, call: { call: ship, queue: =throws, payload: 1, options: { maxAttempts: 1 } } }
    - { what: a child that discards, reason: discarded, call: { call: ship, queue: =discards, payload: 1 } }
    - { what: a child that cancels itself, reason: cancelled, call: { call: ship, queue: =cancels, payload: 1 } }
    - { what: a child whose wait times out, reason: timed_out, call: { call: ship, queue: =waits, payload: 1 } }
    - { what: a child whose result cannot be stored, reason: exhausted, call: { call: ship, queue: =loses, payload: 1 } }
  steps:
    - deploy:
        =q: [{ try: [$call], catch: [{ step: apologise }], details: true }, { waitFor: go }]
        =throws: [{ throw: no stock }]
        =discards: [{ discard: { cause: no stock } }]
        =cancels: [{ cancel: { reason: no stock } }]
        =waits: [{ waitFor: stock, timeoutMs: 0 }]
        =loses: [{ edge: nan }]
    - *enqueue
    - recorded: { id: $job.id, name: go, state: open }
    - reaches: waiting
    - &go { signalJob: { id: $job.id, name: go, value: true } }
    - { reaches: completed, gives: { result: [{ failed: ship, reason: $reason }, true] } }
    - { taken: { event: ran, step: apologise }, gives: { count: 1 } }

- name: a waiting job is found by the step at which it waits
  steps:
    - deploy: { =q: [{ waitFor: packed }] }
    - *enqueue
    - reaches: waiting
    - { search: { filter: { queue: =q, state: [waiting], waitingStep: packed, waitingFor: [signal] } }, gives: { ids: [$job.id] }, eventually: true }

- name: waits take signals in order, and a wait that has timed out takes none
  steps:
    - deploy: { =q: [{ $times: 3, waitFor: "w${i}", signal: message, timeoutMs: 5000, default: late }] }
    - { enqueue: { queue: =q, payload: 1, options: { uniqueKey: order } }, as: job }
    - reaches: waiting
    - pauseQueue: { queue: =q }
    - advance: 5000
    - signalJob: { id: $job.id, name: message, value: null }
    - signalJob: { id: $job.id, name: message, value: second }
    - signalJob: { id: $job.id, name: message, value: third }
    - resumeQueue: { queue: =q }
    - { reaches: completed, gives: { result: [late, null, second] } }
    - { steps: { id: $job.id }, gives: { unreadSignals: [{ name: message, value: third }] } }
    - { signalJob: { id: $job.id, name: message, value: late }, fails: WRONG_STATE }

- name: unread signals can be deleted by name
  steps:
    - *enqueue
    - signalJob: { id: $job.id, name: paid, value: wrong }
    - { deleteSignals: { id: $job.id, name: paid }, gives: { deleted: 1 } }
    - signalJob: { id: $job.id, name: paid, value: right }
    - deploy: { =q: [{ waitFor: paid }] }
    - { reaches: completed, gives: { result: [right] } }

- name: a wait skips the signals that do not fit its type
  steps:
    - *enqueue
    - signalJob: { id: $job.id, name: amount, value: early }
    - deploy: { =q: [{ waitFor: amount, returns: integer }] }
    - reaches: waiting
    - signalJob: { id: $job.id, name: amount, value: "12" }
    - signalJob: { id: $job.id, name: amount, value: 12 }
    - { reaches: completed, gives: { attempt: 1, result: [12] } }
    - { steps: { id: $job.id }, gives: { steps: [{ name: amount }, { name: "amount#2" }, { name: "amount#3" }] } }
    - { output: { id: $job.id }, gives: { entries: { 0: { level: warn, text: /skipped .* "amount"/ } } } }

- name: a signal with an integer above 2^53 does not stop the job
  steps:
    - *enqueue
    - { rest: { path: signals, body: { job_id: $job.id, name: amount, value: 9007199254740994 } }, gives: { json: { job_id: $job.id } } }
    - signalJob: { id: $job.id, name: amount, value: 12 }
    - deploy: { =q: [{ waitFor: amount }, { return: done }] }
    - { reaches: completed, gives: { attempt: 1 } }

- name: "{what} does not wait"
  each:
    - { what: a negative sleep, wait: { sleep: pause, ms: -5 } }
    - { what: a negative timeout, wait: { waitFor: pause, timeoutMs: -5, default: late } }
    - { what: a sleep until a past time, wait: { sleep: pause, until: "1960-01-01T00:00:00Z" } }
    - { what: a sleep until a past time that a step has returned, wait: { sleepUntilStored: pause, time: "2001-01-01T00:00:00Z" } }
  steps:
    - deploy: { =q: [$wait] }
    - *enqueue
    - { reaches: completed, gives: { attempt: 1 } }

- name: first is won by its timeout, a signal or a child
  steps:
    - deploy:
        =child: [{ wait: child }]
        =q:
          - { start: quote, queue: =child, payload: 1 }
          - { first: one, children: [quote], signals: [stop], timeoutMs: 1000 }
          - { first: two, children: [quote], signals: [stop, skip], timeoutMs: 6000 }
          - { first: three, children: [quote], signals: [stop] }
          - { result: quote }
    - *enqueue
    - { event: { event: started, job: { queue: =child } }, as: child }
    - reaches: waiting
    - advance: 1000
    - reaches: waiting
    - signalJob: { id: $job.id, name: skip, value: { by: ada } }
    - advance: 6000
    - reaches: waiting
    - outcomes: [{ label: child, outcomes: [{ return: 42 }] }]
    - reaches: completed
      gives:
        result: [$child.job.id, { kind: timeout }, { kind: signal, name: skip, value: { by: ada } }, { kind: child, name: quote, value: 42 }, 42]
    - { steps: { id: $job.id }, gives: { steps: { 4: { name: "quote:result", kind: wait } } } }

- name: in a branch, first calls a child by the name that was given to start
  steps:
    - deploy:
        =child: [{ return: 42 }]
        =q: [{ all: quotes, branches: { a: [{ start: by/air, queue: =child, payload: 1 }, { first: race, children: [by/air] }] } }]
    - *enqueue
    - { reaches: completed, gives: { result: [{ a: { 1: { kind: child, name: by/air, value: 42 } } }] } }

- name: "a child {does}"
  each:
    - { does: inherits its priority and group, own: { tags: { part: a } }, priority: high, group: acme }
    - { does: keeps its own priority and group, own: { tags: { part: a }, priority: normal, flow: { group: own } }, priority: normal, group: own }
  steps:
    - deploy: { =q: [{ call: part, queue: =child, payload: 1, options: $own }], =child: [] }
    - { enqueue: { queue: =q, payload: 1, options: { priority: high, flow: { group: acme }, tags: { customer: c42 } } }, as: job }
    - { event: { event: started, job: { queue: =child } }, as: child }
    - job: { id: $child.job.id }
      gives: { parentId: $job.id, priority: $priority, flow: { group: $group }, tags: { customer: c42, part: a } }

- name: a job that completes cancels an attached child, but not a detached one
  steps:
    - deploy:
        =q: [{ start: free, queue: =child, payload: 1, detached: true }, { start: bound, queue: =child, payload: 2, attached: true }]
        =child: [{ waitFor: go }]
    - *enqueue
    - { reaches: completed, as: done }
    - reaches: { id: $done.result.1, state: cancelled }
    - signalJob: { id: $done.result.0, name: go, value: 7 }
    - { reaches: { id: $done.result.0, state: completed }, gives: { result: [7] } }

- name: a job that continues begins without steps or undos, but with its unread signals
  steps:
    - *enqueue
    - signalJob: { id: $job.id, name: message, value: first }
    - signalJob: { id: $job.id, name: message, value: second }
    - deploy: { =q: [{ waitFor: message }, { step: reply, undo: { queue: =undo, payload: 1 } }, { wait: end }] }
    - outcomes: [{ label: end, outcomes: [{ continue: { checkpoint: { turn: 2 } } }, { discard: { cause: enough } }] }]
    - reaches: dead
    - event: { event: started, job: { checkpoint: { turn: 2 } } }
    - { taken: { event: ran, key: "${job.id}/1/reply" }, gives: { count: 1 } }
    - { taken: { event: started, job: { undoing: { key: "${job.id}/2/reply" } } }, gives: { count: 1 } }
    - { acted: {}, gives: [reply] }
    - { steps: { id: $job.id }, gives: { steps: [{ name: message, result: second }, { name: reply }], unreadSignals: [] } }

- name: "a reserved step that {does} is charged {cost} dollars"
  each:
    - { does: reports its cost, program: [{ usage: { costUsd: 0.25 } }], state: completed, cost: 0.25, estimated: false }
    - { does: reports nothing, program: [], state: completed, cost: 1, estimated: true }
    - { does: reports a cost of 0, program: [{ usage: { costUsd: 0 } }], state: completed, cost: 0, estimated: false }
    - { does: reports free tokens, program: [{ usage: { inputTokens: 500, costUsd: 0 } }], state: completed, cost: 0, estimated: false }
    - { does: reports only a model, program: [{ usage: { model: m } }], state: completed, cost: 1, estimated: true }
    - { does: prices only some tokens, program: [{ usage: { inputTokens: 900 } }, { usage: { inputTokens: 5, costUsd: 0.25 } }], state: completed, cost: 1, estimated: true }
    - { does: fails three times without a report, program: [{ throw: busy }], state: dead, cost: 3, estimated: true }
    - { does: fails three times with a report, program: [{ usage: { costUsd: 0.25 } }, { throw: busy }], state: dead, cost: 0.75, estimated: false }
  steps:
    - deploy: { =q: [{ step: ask, reserveUsd: 1, program: $program }] }
    - *enqueue
    - { reaches: $state, gives: { costUsd: $cost } }
    - { steps: { id: $job.id }, gives: { steps: [{ costEstimated: $estimated }] } }

- name: a step waits for its budget without disturbing another branch
  steps:
    - nextDay:
    - budgets.set: { queue: =q, dailyUsd: 5, onExceed: hold }
    - deploy:
        =q:
          - all: both
            branches:
              a: [{ step: ask, reserveUsd: 100 }]
              b: [{ step: plan }, { step: mail }]
    - *enqueue
    - recorded: { id: $job.id, name: both/b/mail, state: completed }
    - { reaches: held, gives: { holds: [{ kind: reservation, step: both/a/ask, amountUsd: 100 }] }, as: seen }
    - { acted: {}, gives: [plan, mail] }
    - approve: { id: $job.id, holdId: $seen.holds.0.id }
    - reaches: completed
    - { acted: {}, gives: [ask] }
