# Durable steps. The handlers run programs, which DRIVER.md describes. Jobs have three attempts, which is the default.
- name: one worker slot runs a step, children, an approval, a signal and a sleep
  steps:
    - nextDay:
    - budgets.set: { queue: =q, dailyUsd: 5 }
    - enqueue: { queue: =q, payload: crows }
      as: job
    - signalJob: { id: $job.id, name: paid, value: true }
    - work:
        worker: =w
        options: { concurrency: 1 }
        handlers:
          - { queue: =child, echo: true }
          - queue: =q
            program:
              - { step: draft, reserveUsd: 0.1, program: [{ write: On crows }, { usage: { costUsd: 0.02 } }, { return: On crows }] }
              - { callAll: translate, queue: =child, payloads: [{ to: de }, { to: fr }] }
              - { approval: review, question: Publish?, timeoutMs: 86400000 }
              - { waitFor: paid, timeoutMs: 3600000 }
              - { sleep: embargo, ms: 1000 }
    - &held { job: { id: $job.id }, gives: { state: held }, eventually: true, as: seen }
    - { search: { filter: { queue: =q, holdKind: [question], suspended: true } }, gives: { ids: [$job.id] }, eventually: true }
    - { search: { filter: { queue: =q, holdKind: [budget] } }, gives: { ids: [] } }
    - { search: { filter: { queue: =q, suspended: false } }, gives: { ids: [] } }
    - approve: { id: $job.id, holdId: $seen.holds.0.id, note: fine }
    - &suspended { job: { id: $job.id }, gives: { state: scheduled }, eventually: true }
    - { clearQueue: { queue: =q }, gives: { kept: 1 } }
    - advance: 1000
    - output: { id: $job.id }
      gives:
        entries:
          - { seq: 1, kind: text, step: draft, text: On crows, reset: true }
          - { seq: 2, kind: question, step: review, text: Publish?, holdId: $seen.holds.0.id }
          - { seq: 3, kind: end, state: completed }
    - finished: { id: $job.id }
      gives:
        attempt: 1
        costUsd: 0.02
        result: [On crows, [{ to: de }, { to: fr }], { approved: true, timedOut: false, actor: admin, note: fine }, true, null]
    - steps: { id: $job.id }
      gives:
        unreadSignals: []
        steps:
          - { name: draft, kind: run, state: completed, result: On crows }
          - { name: translate/0, kind: call, childJobId: $any }
          - { name: translate/1, kind: call, result: { to: fr } }
          - { name: review, kind: question, holdId: $seen.holds.0.id }
          - { name: paid, kind: wait }
          - { name: embargo, kind: wait }
    - { taken: { event: started, job: { id: $job.id } }, gives: { count: 1..4 } }
    - { taken: { event: ran, key: "${job.id}/1/draft" }, gives: { count: 1 } }
    - budgets.list:
      gives: { budgets: [{ spentUsd: 0.02, reservedUsd: 0 }] }

- name: every step has its own attempts
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ $times: 5, step: "s${i}", program: [{ wait: "s${i}" }] }] }] }
    - &enqueue { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - outcomes: [{ $times: 5, label: "s${i}", outcomes: [{ throw: once }, { throw: twice }, { return: $i }] }]
    - finished: { id: $job.id }
      gives: { state: completed, result: [0, 1, 2, 3, 4], attempt: 11, errors: [{ $times: 10, error: /once|twice/ }] }
    - { taken: { event: ran }, gives: { count: 15 } }

- name: a retry continues at the failed step, or at the step that it names
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ step: a }, { step: b, program: [{ wait: b }] }, { step: c }] }] }
    - *enqueue
    - outcomes: [{ label: b, outcomes: [{ $times: 3, throw: broken }] }]
    - finished: { id: $job.id }
      gives: { state: dead, attempt: 3, errors: [{ $times: 3, error: /broken/ }] }
    - { taken: { event: ran, step: a }, gives: { count: 1 } }
    - { taken: { event: ran, step: b }, gives: { count: 3 } }
    - &nothingElseRan { taken: { event: ran }, gives: { count: 0 } }
    - retry: { id: $job.id }
    - outcomes: [{ label: b, outcomes: [{ return: fixed }] }]
    - { finished: { id: $job.id }, gives: { state: completed, result: [null, fixed, null] } }
    - &bRan { taken: { event: ran, step: b }, gives: { count: 1 } }
    - &cRan { taken: { event: ran, step: c }, gives: { count: 1 } }
    - *nothingElseRan
    - { retry: { id: $job.id, fromStep: "" }, fails: INVALID_ARGUMENT }
    - retry: { id: $job.id, fromStep: b }
    - outcomes: [{ label: b, outcomes: [{ return: again }] }]
    - { finished: { id: $job.id }, gives: { state: completed, result: [null, again, null] } }
    - *bRan
    - *cRan
    - *nothingElseRan
    - retry: { id: $job.id, fromStart: true }
    - outcomes: [{ label: b, outcomes: [{ return: anew }] }]
    - { finished: { id: $job.id }, gives: { state: completed, result: [null, anew, null] } }
    - { taken: { event: ran }, gives: { count: 3 } }

- name: "a job that has refunded and then {what} needs a choice, which gives its completed steps new keys"
  each:
    - { what: completed, state: completed, end: { return: refunded } }
    - { what: failed, state: dead, end: { discard: { cause: refunded } } }
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [{ step: charge }, { try: [{ step: ship, program: [{ wait: ship }] }], catch: [{ step: refund }, $end] }]
    - *enqueue
    - &shipFails { outcomes: [{ label: ship, outcomes: [{ discard: { cause: no stock } }] }] }
    - { finished: { id: $job.id }, gives: { state: $state } }
    - { taken: { event: ran, key: "${job.id}/1/charge" }, gives: { count: 1 } }
    - { taken: { event: ran }, gives: { count: 2 } }
    - { retry: { id: $job.id }, fails: WRONG_STATE }
    - { retry: { id: $job.id, fromStep: ship }, fails: WRONG_STATE }
    - previewRetry: { id: $job.id, fromStep: ship, force: true }
      gives:
        repeatedSteps: [{ name: ship, state: failed, newKey: true }, { name: refund, kind: run, newKey: true }]
        keptSteps: [{ name: charge, state: completed }]
    - retry: { id: $job.id, fromStart: true }
    - &shipWorks { outcomes: [{ label: ship, outcomes: [{ return: shipped }] }] }
    - &completes { finished: { id: $job.id }, gives: { state: completed } }
    - { taken: { event: ran, key: "${job.id}/1.1/charge" }, gives: { count: 1 } }
    - { taken: { event: ran, key: "${job.id}/1.1/ship" }, gives: { count: 1 } }
    - retry: { id: $job.id, fromStep: charge, keepSteps: true }
    - *completes
    - { taken: { event: ran, key: "${job.id}/1.2/charge" }, gives: { count: 1 } }
    - *nothingElseRan

- name: "a failed refund is named, and the job starts over only {what}"
  each:
    - { what: after the refund, from: refund, keep: true, force: false, label: refund, state: dead, charges: 1 }
    - { what: by force, from: charge, keep: false, force: true, label: ship, state: completed, charges: 2 }
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - { step: charge }
              - try: [{ step: ship, program: [{ wait: ship }] }]
                catch: [{ try: [{ step: refund, program: [{ wait: refund }] }], catch: [] }, { step: mail }]
                rethrow: true
    - *enqueue
    - *shipFails
    - outcomes: [{ label: refund, outcomes: [{ discard: { cause: declined } }] }]
    - { finished: { id: $job.id }, gives: { state: dead, errors: [{ error: /"refund" did not complete.*no stock/ }] } }
    - { retry: { id: $job.id, fromStart: true }, fails: WRONG_STATE }
    - retry: { id: $job.id, fromStep: $from, keepSteps: $keep, force: $force }
    - outcomes: [{ label: $label, outcomes: [{ return: done }] }]
    - { finished: { id: $job.id }, gives: { state: $state } }
    - { taken: { event: ran, step: charge }, gives: { count: $charges } }
    - { taken: { event: ran, step: mail }, gives: { count: 1 } }

- name: a child that completes in spite of a cancellation wins its race, so nothing is refunded
  steps:
    - work:
        worker: =w
        handlers:
          - &shipper { queue: =child, program: [{ step: send, program: [{ wait: send }] }] }
          - queue: =q
            program:
              - try: [{ start: ship, queue: =child, payload: 1 }, { first: race, children: [ship], signals: [stop] }]
                catch: [{ step: refund }]
                cancellable: true
    - *enqueue
    - &sending { event: { event: waiting, label: send }, as: send }
    - cancel: { id: $job.id }
    - &sent { finish: { run: $send.run, outcome: { return: sent } } }
    - *completes
    - { taken: { event: ran, step: refund }, gives: { count: 0 } }

- name: a running handler undoes its steps only after its cancelled child has finished
  steps:
    - work:
        worker: =w
        handlers:
          - *shipper
          - queue: =q
            program:
              - try: [{ start: ship, queue: =child, payload: 1 }, { step: mail, program: [{ wait: mail }] }, { step: next }]
                catch: [{ step: recall }]
                cancellable: true
    - *enqueue
    - *sending
    - { event: { event: waiting, label: mail }, as: mail }
    - cancel: { id: $job.id }
    - finish: { run: $mail.run, outcome: { return: mailed } }
    - *suspended
    - { taken: { event: ran, step: recall }, gives: { count: 0 } }
    - *sent
    - { finished: { id: $job.id }, gives: { state: cancelled } }
    - { taken: { event: ran, step: recall }, gives: { count: 1 } }

- name: a job that went on with a fallback is retried at the later step that failed
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - { try: [{ step: cheap, program: [{ discard: { cause: sold out } }] }], catch: [{ step: dear }] }
              - { step: ship, program: [{ wait: ship }] }
    - *enqueue
    - *shipFails
    - &dies { finished: { id: $job.id }, gives: { state: dead } }
    - { taken: { event: ran }, gives: { count: 3 } }
    - retry: { id: $job.id }
    - *shipWorks
    - *completes
    - { taken: { event: ran, key: "${job.id}/1/ship" }, gives: { count: 1 } }
    - *nothingElseRan

- name: a refund that was interrupted continues after a retry, and the failed step does not run again
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [{ try: [{ step: ship, program: [{ wait: ship }] }], catch: [{ step: refund, program: [{ wait: refund }] }] }]
    - *enqueue
    - *shipFails
    - event: { event: waiting, label: refund }
    - cancel: { id: $job.id, force: true }
    - { finished: { id: $job.id }, gives: { state: cancelled } }
    - retry: { id: $job.id }
    - { steps: { id: $job.id }, gives: { steps: [{ name: ship, state: failed }] } }

- name: a step that started before the handler received a failure does not follow it
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =child, program: [{ wait: ship }] }
          - queue: =q
            program:
              - { start: child, queue: =child, payload: 1 }
              - { waitFor: go }
              - { step: charge }
              - { first: result, children: [child] }
    - *enqueue
    - *shipFails
    - { steps: { id: $job.id }, gives: { steps: [{ name: child, state: failed }, { name: go }] }, eventually: true }
    - signalJob: { id: $job.id, name: go, value: true }
    - *dies
    - retry: { id: $job.id }
    - *shipWorks
    - *completes
    - { taken: { event: ran, step: charge }, gives: { count: 1 } }

- name: a sleep keeps its deadline when its job is cancelled and retried
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ sleep: nap, ms: 600000 }] }] }
    - *enqueue
    - *suspended
    - advance: 500000
    - cancel: { id: $job.id, force: true }
    - retry: { id: $job.id }
    - *suspended
    - advance: 100000
    - *completes

- name: waits take signals in order, and a wait that has timed out takes none
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [{ $times: 3, waitFor: "w${i}", signal: message, timeoutMs: 5000 }] }]
    - { enqueue: { queue: =q, payload: 1, options: { uniqueKey: order } }, as: job }
    - *suspended
    - pauseQueue: { queue: =q }
    - advance: 5000
    - signalJob: { id: $job.id, name: message, value: x }
    - signalJob: { queue: =q, uniqueKey: order, name: message, value: "y" }
    - signalJob: { id: $job.id, name: message, value: z }
    - resumeQueue: { queue: =q }
    - { finished: { id: $job.id }, gives: { state: completed, result: [null, x, "y"] } }
    - { steps: { id: $job.id }, gives: { unreadSignals: [{ name: message, value: z }] } }
    - { signalJob: { id: $job.id, name: message, value: late }, fails: WRONG_STATE }

- name: a parent of 300 children wakes once, and gets their results in order
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =child, echo: true }
          - { queue: =q, program: [{ callAll: part, queue: =child, payloads: [{ $times: 300, n: $i }] }] }
    - *enqueue
    - { finished: { id: $job.id }, gives: { state: completed, result: [[{ $times: 300, n: $i }]] } }
    - { taken: { event: started, job: { id: $job.id } }, gives: { count: 1..2 } }

- name: "a sleeping job wakes on time on new code, which {does}"
  each:
    - { does: runs an added step, added: { step: vat }, runs: 1 }
    - { does: skips a patched step, added: { patched: with-vat, program: [{ step: vat }] }, runs: 0 }
  steps:
    - work: { worker: =old, handlers: [{ queue: =q, program: [{ sleep: month, ms: 2592000000 }] }] }
    - *enqueue
    - *suspended
    - stop: { worker: =old }
    - event: { event: stopped, worker: =old }
    - advance: 2591999999
    - work: { worker: =w, handlers: [{ queue: =q, program: [$added, { sleep: month, ms: 2592000000 }] }] }
    - { job: { id: $job.id }, gives: { state: scheduled } }
    - advance: 1
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1 } }
    - { taken: { event: ran, step: vat }, gives: { count: $runs } }
    - *enqueue
    - event: { event: ran, key: "${job.id}/1/vat" }

- name: a step that has become another kind fails the attempt
  steps:
    - work: { worker: =old, handlers: [{ queue: =q, program: [{ sleep: pause, until: $now+1000 }] }] }
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - *suspended
    - stop: { worker: =old }
    - event: { event: stopped, worker: =old }
    - advance: 1000
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ step: pause }] }] }
    - job: { id: $job.id }
      gives: { state: retrying, errors: [{ error: "/^(?=.*STEP_CHANGED)(?=.*pause)/" }] }
      eventually: true
    - *nothingElseRan

- name: cancelling a parent cancels its descendants, but not a detached child
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =q, program: [{ start: audit, queue: =free, payload: 1, detached: true }, { call: child, queue: =child, payload: 2 }] }
          - { queue: =child, program: [{ call: grandchild, queue: =grandchild, payload: 3 }] }
          - { queue: =grandchild, program: [{ approval: review, question: Sure? }] }
          - { queue: =free, program: [{ waitFor: go }] }
    - *enqueue
    - { event: { event: started, job: { queue: =free } }, as: free }
    - { event: { event: started, job: { queue: =child } }, as: child }
    - { event: { event: started, job: { queue: =grandchild } }, as: grandchild }
    - *suspended
    - { job: { id: $child.job.id }, gives: { state: scheduled, parentId: $job.id }, eventually: true }
    - { job: { id: $grandchild.job.id }, gives: { state: held }, eventually: true }
    - cancel: { id: $job.id }
    - { finished: { id: $job.id }, gives: { state: cancelled } }
    - { finished: { id: $child.job.id }, gives: { state: cancelled } }
    - { finished: { id: $grandchild.job.id }, gives: { state: cancelled } }
    - signalJob: { id: $free.job.id, name: go, value: 7 }
    - { finished: { id: $free.job.id }, gives: { state: completed, result: [7] } }

- name: a retry of the parent continues the child, which charges only once
  steps:
    - &orders
      work:
        worker: =w
        handlers:
          - { queue: =q, program: [{ call: order, queue: =child, payload: 1, options: { maxAttempts: 1 } }] }
          - { queue: =child, program: [{ step: charge }, { step: ship, program: [{ wait: ship }] }] }
    - *enqueue
    - &childStarted { event: { event: started, job: { queue: =child } }, as: child }
    - &noStock { outcomes: [{ label: ship, outcomes: [{ throw: no stock }] }] }
    - &orderFailed { finished: { id: $job.id }, gives: { state: dead } }
    - { retry: { id: $child.job.id }, fails: WRONG_STATE }
    - retry: { id: $job.id }
    - &shipped { outcomes: [{ label: ship, outcomes: [{ return: shipped }] }] }
    - &orderCompleted { finished: { id: $job.id }, gives: { state: completed, result: [[null, shipped]] } }
    - { steps: { id: $job.id }, gives: { steps: [{ name: order, childJobId: $child.job.id }] } }
    - &chargedOnce { taken: { event: ran, step: charge }, gives: { count: 1 } }
    - &shipRanTwice { taken: { event: ran, step: ship }, gives: { count: 2 } }

- name: a bulk retry of parent and child continues the child, which charges only once
  steps:
    - *orders
    - *enqueue
    - *childStarted
    - *noStock
    - *orderFailed
    - bulk: { action: retry, ids: [$job.id, $child.job.id] }
    - *shipped
    - *orderCompleted
    - *chargedOnce
    - *shipRanTwice

- name: a bulk retry of child and parent continues the child, which charges only once
  steps:
    - *orders
    - *enqueue
    - *childStarted
    - *noStock
    - *orderFailed
    - bulk: { action: retry, ids: [$child.job.id, $job.id] }
    - *shipped
    - *orderCompleted
    - *chargedOnce
    - *shipRanTwice

- name: twenty parallel jobs that reserve $1 each stay within a budget of $5
  steps:
    - nextDay:
    - budgets.set: { queue: =q, dailyUsd: 5, onExceed: hold }
    - flood: { queue: =q, count: 20 }
    - work:
        worker: =w
        options: { concurrency: 20 }
        handlers: [{ queue: =q, program: [{ step: ask, reserveUsd: 1, program: [{ usage: { costUsd: 1 } }, { wait: ask }] }] }]
    - { search: { filter: { queue: =q, state: [scheduled] } }, gives: { ids: { length: 15 } }, eventually: true }
    - budgets.list:
      gives: { budgets: [{ spentUsd: 0, reservedUsd: 5 }] }
    - outcomes: [{ label: ask, outcomes: [{ $times: 5, return: 1 }] }]
    - { search: { filter: { queue: =q, state: [completed] } }, gives: { ids: { length: 5 } }, eventually: true }
    - advance: 20000
    - { search: { filter: { queue: =q, state: [held] } }, gives: { ids: { length: 15 } }, eventually: true }
    - { taken: { event: ran }, gives: { count: 5 } }
    - budgets.list:
      gives: { budgets: [{ spentUsd: 5, reservedUsd: 0 }] }

- name: a step that fails is charged what it used, and a budget can reject its next reservation
  steps:
    - budgets.set: { queue: =q, perJobUsd: 1.1, onExceed: reject }
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [{ try: [{ step: ask, reserveUsd: 1, program: [{ usage: { costUsd: 0.25 } }, { throw: busy }] }], catch: [] }]
    - *enqueue
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 2, costUsd: 0.25, result: [{ failed: ask }] } }
    - { taken: { event: ran }, gives: { count: 1 } }

- name: "a reserved step that {does} is charged {cost} dollars"
  each:
    - { does: reports nothing, program: [], state: completed, cost: 1, estimated: true }
    - { does: reports no cost, program: [{ usage: { costUsd: 0 } }], state: completed, cost: 0, estimated: false }
    - { does: fails three times without a report, program: [{ throw: busy }], state: dead, cost: 3, estimated: true }
    - { does: fails three times at no cost, program: [{ usage: { costUsd: 0 } }, { throw: busy }], state: dead, cost: 0, estimated: false }
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ step: ask, reserveUsd: 1, program: $program }] }] }
    - *enqueue
    - { finished: { id: $job.id }, gives: { state: $state, costUsd: $cost } }
    - { steps: { id: $job.id }, gives: { steps: [{ costEstimated: $estimated }] } }

- name: "a child {does}, and counts against its parent's budget"
  each:
    - { does: inherits its priority and group, own: { tags: { part: a } }, priority: high, group: acme }
    - { does: keeps its own priority and group, own: { tags: { part: a }, priority: normal, flow: { group: own } }, priority: normal, group: own }
  steps:
    - nextDay:
    - budgets.set: { queue: =q, dailyUsd: 5 }
    - work:
        worker: =w
        handlers:
          - { queue: =q, program: [{ call: part, queue: =child, payload: 1, options: $own }] }
          - { queue: =child, program: [{ step: ask, reserveUsd: 100 }] }
    - { enqueue: { queue: =q, payload: 1, options: { priority: high, flow: { group: acme }, tags: { customer: c42 } } } }
    - { event: { event: started, job: { queue: =child } }, as: child }
    - job: { id: $child.job.id }
      gives:
        priority: $priority
        flow: { group: $group }
        tags: { customer: c42, part: a }
        holds: [{ kind: reservation, step: ask, amountUsd: 100 }]
      eventually: true
    - *nothingElseRan

- name: a race is won by a signal, a child or its timeout
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =child, program: [{ wait: child }] }
          - queue: =q
            program:
              - { start: quote, queue: =child, payload: 1 }
              - { first: one, children: [quote], signals: [stop], timeoutMs: 1000 }
              - { first: two, children: [quote], signals: [stop, skip] }
              - { first: three, children: [quote], signals: [stop] }
    - *enqueue
    - { event: { event: started, job: { queue: =child } }, as: child }
    - *suspended
    - advance: 1000
    - signalJob: { id: $job.id, name: skip, value: { by: ada } }
    - { steps: { id: $job.id }, gives: { steps: { length: 4 } }, eventually: true }
    - outcomes: [{ label: child, outcomes: [{ return: 42 }] }]
    - finished: { id: $job.id }
      gives:
        result: [$child.job.id, { kind: timeout }, { kind: signal, name: skip, value: { by: ada } }, { kind: child, name: quote, value: 42 }]

- name: a job continues after a rejection and after a question that nobody answers
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [{ approval: legal, question: Legal? }, { approval: boss, question: Sure?, timeoutMs: 1000 }] }]
    - *enqueue
    - *held
    - reject: { id: $job.id, holdId: $seen.holds.0.id, note: risky }
    - { steps: { id: $job.id }, gives: { steps: { length: 2 } }, eventually: true }
    - advance: 1000
    - finished: { id: $job.id }
      gives: { state: completed, result: [{ approved: false, timedOut: false, note: risky }, { approved: false, timedOut: true }] }

- name: "{verb} cannot decide on a question that its caller has not seen"
  each: [{ verb: approve }, { verb: reject }, { verb: revise }]
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [{ approval: small, question: Refund 5? }, { approval: large, question: Refund 5000? }] }]
    - *enqueue
    - *held
    - &approve { approve: { id: $job.id, holdId: $seen.holds.0.id } }
    - &asksMore { job: { id: $job.id }, gives: { holds: [{ kind: question, step: large, reason: Refund 5000? }] }, eventually: true }
    - { do: { verb: $verb, id: $job.id, note: fine, holdId: $seen.holds.0.id }, fails: STALE_HOLD }
    - { do: { verb: $verb, id: $job.id, note: fine, holdId: "" }, fails: INVALID_ARGUMENT }
    - { do: { verb: $verb, id: $job.id, note: fine }, fails: WRONG_STATE }
    - *asksMore

- name: "an approved question that has become {what} fails the attempt"
  each:
    - { what: another question, changed: { approval: review, question: Refund 5000? } }
    - { what: a sleep, changed: { sleep: review, ms: 1 } }
  steps:
    - work: { worker: =old, handlers: [{ queue: =q, program: [{ approval: review, question: Refund 5? }] }] }
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - *held
    - stop: { worker: =old }
    - event: { event: stopped, worker: =old }
    - *approve
    - work: { worker: =w, handlers: [{ queue: =q, program: [$changed, { step: refund }] }] }
    - job: { id: $job.id }
      gives: { state: retrying, errors: [{ error: "/^(?=.*STEP_CHANGED)(?=.*review)/" }] }
      eventually: true
    - *nothingElseRan

- name: "a job with a revised payload asks again, and repeats {what}"
  each:
    - { what: no step, option: keepSteps, value: true, runs: 2 }
    - { what: the chosen step, option: fromStep, value: b, runs: 3 }
    - { what: all steps, option: fromStart, value: true, runs: 4 }
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [{ step: a }, { step: b }, { approval: review, question: Refund? }, { waitFor: go }] }]
    - *enqueue
    - *held
    - *approve
    - *suspended
    - hold: { id: $job.id }
    - *held
    - revise: { id: $job.id, holdId: $seen.holds.0.id, payload: 5000, $option: $value }
    - { job: { id: $job.id }, gives: { payload: 5000, holds: [{ kind: question, step: review }] }, eventually: true }
    - { taken: { event: ran }, gives: { count: $runs } }

- name: "a handler compensates {what}, and sees the same failure in a replay"
  each:
    - { what: a step without attempts left, ship: { step: ship, program: [{ throw: no stock }] }, attempt: 3, runs: 3 }
    - { what: a step that discards, ship: { step: ship, program: [{ discard: { cause: no stock } }] }, attempt: 1, runs: 1 }
    - { what: a dead child, ship: { call: ship, queue: =child, payload: 1, options: { maxAttempts: 1 } }, attempt: 1, runs: 0 }
  steps:
    - work:
        worker: =w
        handlers:
          - { queue: =child, program: [{ throw: no stock }] }
          - queue: =q
            program: [{ try: [$ship], catch: [{ step: refund, program: [{ return: refunded }] }] }, { approval: close, question: Close? }]
    - *enqueue
    - *held
    - *approve
    - finished: { id: $job.id }
      gives: { state: completed, attempt: $attempt, result: [{ failed: ship, value: [refunded] }, { approved: true }] }
    - steps: { id: $job.id }
      gives: { steps: [{ name: ship, state: failed, error: /no stock/ }, { name: refund }, { name: close }] }
    - { taken: { event: ran, step: ship }, gives: { count: $runs } }
    - { taken: { event: ran, step: refund }, gives: { count: 1 } }

- name: a job suspends only after its parallel steps have been recorded
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [{ parallel: [[{ step: a, program: [{ wait: a }] }], [{ step: b, program: [{ wait: b }] }], [{ waitFor: go }]] }]
    - *enqueue
    - outcomes: [{ label: b, outcomes: [{ return: 2 }] }]
    - recorded: { id: $job.id, name: b, state: completed }
    - recorded: { id: $job.id, name: go, state: open }
    - { job: { id: $job.id }, gives: { state: active } }
    - outcomes: [{ label: a, outcomes: [{ return: 1 }] }]
    - *suspended
    - signalJob: { id: $job.id, name: go, value: 3 }
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1, result: [[[1], [2], [3]]] } }
    - { taken: { event: ran }, gives: { count: 2 } }

- name: an attempt fails only after its parallel steps have been recorded
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [{ parallel: [[{ step: a, program: [{ wait: a }] }], [{ step: b, program: [{ wait: b }] }]] }] }]
    - *enqueue
    - { event: { event: waiting, label: b }, as: b }
    - outcomes: [{ label: a, outcomes: [{ throw: broken }] }]
    - pause: 100
    - finish: { run: $b.run, outcome: { return: 2 } }
    - outcomes: [{ label: a, outcomes: [{ return: 1 }] }]
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 2, result: [[[1], [2]]] } }
    - *bRan

- name: "after {cause}, finally runs and a catch-all can neither refund nor complete the job"
  each:
    - { cause: a suspension, ship: { waitFor: go }, state: scheduled }
    - { cause: a failure that will be retried, ship: { step: ship, program: [{ throw: busy }] }, state: retrying }
    - { cause: a snooze, ship: { step: ship, program: [{ snooze: { delayMs: 60000 } }] }, state: scheduled }
    - { cause: a misuse, ship: { step: charge }, state: dead }
    - { cause: a suspension of two branches, ship: { parallel: [[{ waitFor: a }], [{ waitFor: b }]] }, state: scheduled }
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ catchAll: [{ step: charge }, $ship], catch: [{ step: refund }] }] }] }
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - event: { event: finally }
    - { job: { id: $job.id }, gives: { state: $state }, eventually: true }
    - &noRefund { taken: { event: ran, step: refund }, gives: { count: 0 } }

- name: after a forced cancellation, finally runs and a catch-all can neither refund nor complete the job
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =q, program: &careless [{ catchAll: [{ step: ship, program: [{ wait: ship }] }], catch: [{ step: refund }] }] }]
    - *enqueue
    - &shipping { event: { event: waiting, label: ship }, as: ship }
    - cancel: { id: $job.id, force: true }
    - event: { event: cancelled }
    - &aborted { finish: { run: $ship.run, outcome: { throw: aborted } } }
    - event: { event: finally }
    - { finished: { id: $job.id }, gives: { state: cancelled } }
    - *noRefund

- name: after a timeout, finally runs and a catch-all can neither refund nor complete the job
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, handlerTimeoutMs: 1000, program: *careless }] }
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - *shipping
    - event: { event: cancelled }
    - *aborted
    - event: { event: finally }
    - { job: { id: $job.id }, gives: { state: retrying }, eventually: true }
    - *noRefund

- name: after the shutdown timeout, finally runs and a catch-all can neither refund nor complete the job
  steps:
    - work: { worker: =w, options: { shutdownTimeoutMs: 1 }, handlers: [{ queue: =q, program: *careless }] }
    - *enqueue
    - *shipping
    - stop: { worker: =w }
    - event: { event: cancelled }
    - *aborted
    - event: { event: finally }
    - event: { event: stopped, worker: =w }
    - { job: { id: $job.id }, gives: { state: pending, attempt: 0 } }
    - *noRefund

- name: "after a shutdown, a function {what} is {state}"
  each:
    - { what: with one attempt, ofJob: 3, ofStep: 1, outcome: { throw: aborted }, state: failed }
    - { what: with more attempts than its job, ofJob: 1, ofStep: 2, outcome: { throw: aborted }, state: open }
    - { what: that discards, ofJob: 3, ofStep: 3, outcome: { discard: { cause: may have been charged } }, state: failed }
    - { what: with one attempt that asks for a release, ofJob: 3, ofStep: 1, outcome: { release: {} }, state: open }
  steps:
    - work: { worker: =w, options: { shutdownTimeoutMs: 1 }, handlers: [{ queue: =q, program: [{ step: ship, attempts: $ofStep, program: [{ wait: ship }] }] }] }
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: $ofJob } }, as: job }
    - *shipping
    - stop: { worker: =w }
    - event: { event: cancelled }
    - finish: { run: $ship.run, outcome: $outcome }
    - event: { event: stopped, worker: =w }
    - { steps: { id: $job.id }, gives: { steps: [{ name: ship, state: $state }] } }

- name: a shutdown does not repeat a stuck function whose job has a single attempt
  steps:
    - work:
        worker: =w
        options: { shutdownTimeoutMs: 1 }
        handlers: [{ queue: =q, program: &shipOrRefund [{ try: [{ step: ship, program: [{ wait: ship }] }], catch: [{ step: refund }] }] }]
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }, as: job }
    - *shipping
    - stop: { worker: =w }
    - { steps: { id: $job.id }, gives: { steps: [{ name: ship, state: failed, error: /interrupted/ }] }, eventually: true }
    - *aborted
    - work: { worker: =next, handlers: [{ queue: =q, program: *shipOrRefund }] }
    - { finished: { id: $job.id }, gives: { state: completed, result: [{ failed: ship }] } }

- name: a function with a single attempt stays open after its own snooze
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ step: ship, attempts: 1, program: [{ snooze: { delayMs: 60000 } }] }] }] }
    - *enqueue
    - { job: { id: $job.id }, gives: { state: scheduled }, eventually: true }
    - { steps: { id: $job.id }, gives: { steps: [{ name: ship, state: open }] } }

- name: "{reason} makes the job dead at once, and names the step"
  each:
    - { reason: NESTED_STEP, program: [{ step: outer, program: [{ sleep: culprit, ms: 1 }] }] }
    - { reason: DUPLICATE_STEP, program: [{ step: culprit }, { step: culprit }] }
    - { reason: unique, program: [{ call: culprit, queue: =child, payload: 1, options: { uniqueKey: k } }] }
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ try: $program, catch: [] }] }] }
    - *enqueue
    - finished: { id: $job.id }
      gives: { state: dead, attempt: 1, errors: [{ error: "/^(?=.*${reason})(?=.*culprit)/" }] }

- name: "a step that returns {what} makes the job dead, is named in the error and keeps its cost"
  each:
    - { what: NaN, result: { edge: nan }, reason: INVALID_JSON }
    - { what: infinity, result: { edge: infinity }, reason: INVALID_JSON }
    - { what: a value whose content JSON cannot see, result: { edge: opaque }, reason: INVALID_JSON }
    - { what: a map whose keys are not text, result: { edge: odd keys }, reason: INVALID_JSON }
    - { what: a function, result: { edge: function }, reason: INVALID_JSON }
    - { what: too much, result: { return: "$long:300000" }, reason: TOO_LARGE }
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ step: culprit, program: [{ usage: { costUsd: 0.25 } }, $result] }] }] }
    - *enqueue
    - finished: { id: $job.id }
      gives: { state: dead, attempt: 1, costUsd: 0.25, errors: [{ error: /culprit/ }] }
    - { rest: { path: "jobs/${job.id}/steps" }, gives: { json: { steps: [{ error_reason: $reason }] } } }

- name: "a job does not complete with a result that JSON would lose: {edge}"
  each: [{ edge: nan }, { edge: opaque }, { edge: odd keys }]
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ edge: $edge }] }] }
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 2, backoff: none } }, as: job }
    - { finished: { id: $job.id }, gives: { state: dead, attempt: 1, errors: [{ error: /result/ }] } }

- name: a new result that does not fit its type is an ordinary failure, and is not stored
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program:
              - { step: a, returns: integer, program: [{ usage: { costUsd: 0.25 } }, { wait: a }] }
              - { try: [{ step: b, returns: integer, program: [{ return: text }] }], catch: [] }
    - *enqueue
    - outcomes: [{ label: a, outcomes: [{ return: text }, { return: 7 }] }]
    - finished: { id: $job.id }
      gives: { state: completed, costUsd: 0.5, result: [7, { failed: b }], errors: [{ error: '/"a"/' }, { error: '/"b"/' }, { error: '/"b"/' }] }

- name: "{what} does not wait"
  each:
    - { what: a negative sleep, wait: { sleep: pause, ms: -5 } }
    - { what: a negative timeout, wait: { waitFor: pause, timeoutMs: -5 } }
    - { what: a sleep until a past time, wait: { sleep: pause, until: "1960-01-01T00:00:00Z" } }
    - { what: a sleep until a past time that a step has returned, wait: { sleepUntilStored: pause, time: "2001-01-01T00:00:00Z" } }
  steps:
    - work: { worker: =w, handlers: [{ queue: =q, program: [$wait] }] }
    - *enqueue
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1 } }

- name: a timeout is distinct from a signal whose value is null
  steps:
    - *enqueue
    - signalJob: { id: $job.id, name: message, value: null }
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ $times: 2, waitFor: "w${i}", signal: message, timeoutMs: 0, orElse: late }] }] }
    - { finished: { id: $job.id }, gives: { state: completed, result: [null, late] } }

- name: a worker that stops finishes the running step, starts no other, and releases the job
  steps:
    - work: { worker: =old, handlers: [{ queue: =q, program: &twoSteps [{ step: ship, program: [{ wait: ship }] }, { step: b }] }] }
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }, as: job }
    - *shipping
    - stop: { worker: =old }
    - { job: { id: $job.id }, gives: { state: active } }
    - finish: { run: $ship.run, outcome: { return: 1 } }
    - event: { event: stopped, worker: =old }
    - { job: { id: $job.id }, gives: { state: pending, attempt: 0 } }
    - { taken: { event: ran }, gives: { count: 1 } }
    - work: { worker: =w, handlers: [{ queue: =q, program: *twoSteps }] }
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1, result: [1, null] } }
    - *bRan
    - *nothingElseRan

- name: any job can continue, without its steps but with its unread signals
  steps:
    - *enqueue
    - signalJob: { id: $job.id, name: message, value: x }
    - signalJob: { id: $job.id, name: message, value: "y" }
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ waitFor: message }, { step: reply }, { wait: end }] }] }
    - outcomes: [{ label: end, outcomes: [{ continue: { checkpoint: { turn: 2 } } }, { return: done }] }]
    - { finished: { id: $job.id }, gives: { state: completed, result: done } }
    - event: { event: started, job: { checkpoint: { turn: 2 } } }
    - event: { event: ran, key: "${job.id}/1/reply" }
    - event: { event: ran, key: "${job.id}/2/reply" }
    - { steps: { id: $job.id }, gives: { steps: [{ name: message, result: "y" }, { name: reply }], unreadSignals: [] } }

- name: the standard logger writes to the output, and a replay writes nothing twice
  steps:
    - work:
        worker: =w
        handlers:
          - queue: =q
            program: [{ log: before }, { step: a, program: [{ log: inside }, { data: { n: 1 } }] }, { waitFor: go }, { log: after }]
    - *enqueue
    - *suspended
    - output: { id: $job.id, follow: false }
      gives:
        entries:
          - { kind: log, level: warn, text: before, step: null }
          - { kind: log, level: warn, text: inside, step: a }
          - { kind: data, data: { n: 1 }, step: a, reset: true }
    - signalJob: { id: $job.id, name: go, value: 1 }
    - output: { id: $job.id, after: 3 }
      gives: { entries: [{ seq: 4, kind: log, text: after }, { seq: 5, kind: end, state: completed }] }

- name: a token reads the output of one job until it expires
  tags: [sdk]
  steps:
    - { leaderApi: {}, as: api }
    - { make: { queue: =q, is: completed }, as: job }
    - { make: { queue: =q, is: completed }, as: other }
    - { createJobToken: { id: $job.id, ttlMs: 600000 }, as: long }
    - { get: "${api}/jobs/${job.id}/output?follow=false&token=${long.token}", gives: { status: 200 } }
    - { get: "${api}/jobs/${other.id}/output?follow=false&token=${long.token}", gives: { status: 403 } }
    - { createJobToken: { id: $job.id, ttlMs: 1000 }, as: short }
    - advance: 1001
    - { get: "${api}/jobs/${job.id}/output?follow=false&token=${short.token}", gives: { status: 401 } }

- name: a browser gets each entry once, although the worker is killed
  steps:
    - *enqueue
    - &token { createJobToken: { id: $job.id }, as: token }
    - &browse { browse: { id: $job.id, token: $token.token } }
    - process:
    - connect:
    - &writeAb
      work:
        worker: =doomed
        options: { leaseSeconds: 30 }
        handlers: [{ queue: =q, program: [{ step: draft, program: [{ write: ab }, { wait: forever }] }] }]
    - &showsAb { page: {}, gives: { text: ab }, eventually: true }
    - signal: SIGKILL
    - exited:
    - noFetchWaits:
    - advance: 60000
    - &writeAbc { work: { worker: =w, handlers: [{ queue: =q, program: [{ step: draft, program: [{ write: abc }] }] }] } }
    - &showsAbc { page: {}, gives: { text: abc, seqs: [1, 2, 3], state: completed }, eventually: true }

- name: a browser gets each entry once, although the worker and the leader are killed
  steps:
    - *enqueue
    - *token
    - *browse
    - process:
    - connect:
    - *writeAb
    - *showsAb
    - signal: SIGKILL
    - exited:
    - noFetchWaits:
    - advance: 60000
    - killLeader:
    - *writeAbc
    - *showsAbc
