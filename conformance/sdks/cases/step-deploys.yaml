# New code meets a job that the old code has started. `steps.yaml` says how to read these cases.
- name: "a deploy that {does} has the job handed back and then parked, and a retry continues it after a fix"
  each:
    - does: renames a step
      broken: [{ step: charge-card }, &paid { waitFor: paid }, &ship { step: ship }]
      error: "/HISTORY_CHANGED(?=[^]*charge-card)(?=[^]*charge[^-])/"
    - { does: removes a step, broken: [*paid, *ship], error: "/HISTORY_CHANGED[^]*charge/" }
    - does: adds an earlier step
      broken: [{ step: vat }, &charge { step: charge, undo: { queue: =undo, payload: 1 } }, *paid, *ship]
      error: "/HISTORY_CHANGED(?=[^]*vat)(?=[^]*charge)/"
    - { does: discards at the top, broken: [{ discard: { cause: no currency } }], error: /HISTORY_CHANGED/ }
    - { does: returns early, broken: [*charge, { return: done }], error: "/HISTORY_CHANGED[^]*paid/" }
    - does: catches the error of a changed history
      broken: [{ catchAll: [{ step: charge-card }], catch: [{ step: refund }] }]
      error: /HISTORY_CHANGED/
  steps:
    - &deploy { deploy: { =q: [*charge, *paid, *ship] } }
    - &enqueue { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - reaches: waiting
    - deploy: { =q: $broken }
    - &pay { signalJob: { id: $job.id, name: paid, value: true } }
    - &handedBack
      explain: { id: $job.id }
      gives: { reasons: { 0: { code: handed_back } } }
      eventually: true
    - &tenMinutes { advance: 600000 }
    - { reaches: parked, gives: { error: $error } }
    - *deploy
    - retry: { id: $job.id }
    - reaches: completed
    - { acted: {}, gives: [charge, ship] }

- name: "a bug {where} uses the job's attempts, because an error may not come again"
  each:
    - { where: at the top, broken: [{ throw: a bug }] }
    - { where: after the wait, broken: [*charge, &pack-all { all: pack, branches: { a: [{ step: box }] } }, *paid, { throw: a bug }] }
    - { where: in a branch, broken: [*charge, { try: [{ all: pack, branches: { a: [{ throw: a bug }] } }], catch: [] }, *paid] }
  steps:
    - deploy: { =q: [*charge, *pack-all, *paid] }
    - *enqueue
    - reaches: waiting
    - deploy: { =q: $broken }
    - *pay
    - { reaches: parked, gives: { attempt: 3, error: /a bug/ } }

- name: old code hands back a job that has taken a patch, which uses no attempt, and goes on with other jobs
  steps:
    - &new { deploy: { =q: [*charge, { patched: v2, program: [{ step: vat }] }, *paid, *ship] } }
    - { enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }, as: job }
    - reaches: waiting
    - *deploy
    - *pay
    - explain: { id: $job.id }
      gives: { reasons: { 0: { code: handed_back, detail: "/expected while workers of two versions run/" } } }
      eventually: true
    - { enqueue: { queue: =q, payload: 2 }, as: other }
    - reaches: { id: $other.id, state: waiting }
    - *new
    - { reaches: completed, gives: { attempt: 1, errors: [] } }
    - { acted: {}, gives: [charge, vat, charge, ship] }

- name: one worker of each version completes every job without a failed attempt
  steps:
    - work:
        worker: =old
        options: { concurrency: 2 }
        handlers: [{ queue: =q, program: [&one { sleep: one, ms: 100 }, &two { sleep: two, ms: 100 }, *ship] }]
    - work:
        worker: =new
        options: { concurrency: 2 }
        handlers: [{ queue: =q, program: [*one, { patched: v2, program: [{ step: vat }] }, *two, *ship] }]
    - { flood: { queue: =q, count: 40 }, as: added }
    - { runOut: { ids: $added.ids }, gives: { states: [completed], errors: [] } }

- name: a step whose name changes in every run acts once, and parks the job
  steps:
    - deploy: { =q: [{ step: charge, label: charge, suffix: random }, { sleep: one, ms: 1000 }, { sleep: two, ms: 1000 }] }
    - *enqueue
    - reaches: waiting
    - advance: 1000
    - *handedBack
    - *tenMinutes
    - { reaches: parked, gives: { error: /HISTORY_CHANGED/ } }
    - { acted: {}, gives: [charge] }

- name: "changing {what} parks the job with STEP_CHANGED"
  each:
    - { what: the kind of a call, old: { sleep: culprit, ms: 0 }, new: { step: culprit } }
    - { what: a child's payload, old: { start: culprit, queue: =a, payload: 1 }, new: { start: culprit, queue: =a, payload: 2 } }
    - { what: a child's queue, old: { start: culprit, queue: =a, payload: 1 }, new: { start: culprit, queue: =b, payload: 1 } }
    - what: a question
      old: { try: [{ approval: culprit, question: Refund 5?, timeoutMs: 0 }], catch: [] }
      new: { try: [{ approval: culprit, question: Refund 5000?, timeoutMs: 0 }], catch: [] }
    - { what: a wait's signals, old: { first: culprit, signals: [a], timeoutMs: 0 }, new: { first: culprit, signals: [a, b], timeoutMs: 0 } }
    - { what: the items of a map, old: { map: culprit, items: [a, b], program: [] }, new: { map: culprit, items: [b, a], program: [] } }
    - { what: the payloads of callAll, old: { callAll: culprit, queue: =a, payloads: [] }, new: { callAll: culprit, queue: =a, payloads: [1] } }
  steps:
    - deploy: { =q: [$old, *paid] }
    - *enqueue
    - recorded: { id: $job.id, name: paid, state: open }
    - reaches: waiting
    - deploy: { =q: [$new, *paid, *ship] }
    - *pay
    - *handedBack
    - *tenMinutes
    - { reaches: parked, gives: { error: "/STEP_CHANGED[^]*culprit/" } }
    - { acted: {}, gives: [] }

- name: a job follows changes inside functions, of options, and beyond the point that it has reached
  steps:
    - deploy: { =q: [{ step: charge, program: [{ return: old }] }, { sleep: month, ms: 2592000000 }, *ship] }
    - *enqueue
    - reaches: waiting
    - deploy: { =q: [{ step: charge, attempts: 9, program: [{ return: new }] }, { sleep: month, ms: 1 }, { step: pack }] }
    - advance: 2591999999
    - { job: { id: $job.id }, gives: { state: waiting } }
    - advance: 1
    - { reaches: completed, gives: { attempt: 1, result: [old, null, null] } }
    - { acted: {}, gives: [charge, pack] }

- name: patched is false where a job has passed, and true beyond that point and for new jobs
  steps:
    - deploy: { =q: [*charge, *paid, { waitFor: packed }] }
    - *enqueue
    - reaches: waiting
    - deploy:
        =q:
          - { patched: v2, program: [{ step: charge-card }], else: [*charge] }
          - *paid
          - { patched: v2, program: [{ step: receipt }] }
          - { patched: v3, program: [{ step: vat }] }
          - { waitFor: packed }
    - *pay
    - reaches: waiting
    - &pack { signalJob: { id: $job.id, name: packed, value: true } }
    - reaches: completed
    - { acted: {}, gives: [charge, vat] }
    - *enqueue
    - *pay
    - *pack
    - reaches: completed
    - { acted: {}, gives: [charge-card, receipt, vat] }

- name: the check of a patch can be deleted while jobs that have recorded it are waiting
  steps:
    - deploy: { =q: [{ patched: v2, program: [{ step: vat }] }, *paid] }
    - *enqueue
    - reaches: waiting
    - { steps: { id: $job.id }, gives: { steps: [{ name: v2, kind: patch }, { name: vat }, { name: paid }] } }
    - deploy: { =q: [{ step: vat }, *paid] }
    - *pay
    - { reaches: completed, gives: { attempt: 1 } }
    - { acted: {}, gives: [vat] }

- name: "a patch can have the name of a step {where}"
  each:
    - where: that follows at once
      program: [&scan { patched: scan, program: [{ step: scan }] }, *paid]
      names: [{ name: scan%patch, kind: patch }, { name: scan, kind: run }, { name: paid }]
    - where: that comes before it
      program: [{ step: scan }, { patched: scan, program: [*paid] }]
      names: [{ name: scan, kind: run }, { name: scan%patch, kind: patch }, { name: paid }]
    - where: that follows when the patch is stored
      program: [{ patched: scan, program: [{ sleep: nap, ms: 0 }, { step: scan, label: scan }] }, *paid]
      names: [{ name: scan, kind: patch }, { name: nap }, { name: scan%step, kind: run }, { name: paid }]
  steps:
    - deploy: { =q: $program }
    - *enqueue
    - reaches: waiting
    - { steps: { id: $job.id }, gives: { steps: $names } }
    - *pay
    - { reaches: completed, gives: { attempt: 1 } }
    - { acted: {}, gives: [scan] }

- name: a patch with the name of a recorded step is false for that job
  steps:
    - deploy: { =q: [{ step: scan }, *paid] }
    - *enqueue
    - reaches: waiting
    - deploy: { =q: [{ patched: scan, program: [{ step: deep-scan }], else: [{ step: scan }] }, *paid] }
    - *pay
    - reaches: completed
    - { acted: {}, gives: [scan] }

- name: "a job goes on when a deploy adds a field to {what}"
  each:
    - what: a child's payload
      old: { start: child, queue: =a, payload: { id: 1 } }
      new: { start: child, queue: =a, payload: { id: 1, lang: de } }
    - what: an empty payload
      old: { start: child, queue: =a, payload: {} }
      new: { start: child, queue: =a, payload: { lang: de } }
    - what: the objects inside a payload
      old: { start: child, queue: =a, payload: { doc: { id: 1 }, pages: [{ n: 1 }, { n: 2, text: b }] } }
      new: { start: child, queue: =a, payload: { doc: { id: 1, v: 2 }, pages: [{ n: 1, dpi: 9 }, { n: 2, text: b, dpi: 9 }] } }
    - what: the payloads of callAll
      old: { callAll: children, queue: =undo, payloads: [{ id: 1 }, { id: 2 }] }
      new: { callAll: children, queue: =undo, payloads: [{ id: 1, lang: de }, { id: 2, lang: fr }] }
    - what: the items of a map
      old: { map: each, items: [{ id: 1 }], program: [] }
      new: { map: each, items: [{ id: 1, lang: de }], program: [] }
    - what: a payload with more names than a record has room for
      old:
        start: child
        queue: =a
        payload:
          words: &words
            aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa: 1
            bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb: 1
            cccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccccc: 1
            dddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddddd: 1
            eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee: 1
            ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff: 1
            gggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggggg: 1
            hhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhhh: 1
            iiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiii: 1
            jjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjjj: 1
      new: { start: child, queue: =a, payload: { words: *words, lang: de } }
  steps:
    - deploy: { =q: [$old, *paid] }
    - *enqueue
    - recorded: { id: $job.id, name: paid, state: open }
    - reaches: waiting
    - deploy: { =q: [$new, *paid] }
    - *pay
    - { reaches: completed, gives: { attempt: 1 } }

- name: "a changed value is no added field: {what}"
  each:
    - { what: another value, payload: { id: 2, doc: { n: 1 }, lang: de } }
    - { what: another value inside, payload: { id: 1, doc: { n: 2 } } }
    - { what: a removed field, payload: { id: 1 } }
    - { what: an object for a number, payload: { id: { value: 1 }, doc: { n: 1 } } }
  steps:
    - deploy: { =q: [{ start: culprit, queue: =a, payload: { id: 1, doc: { n: 1 } } }, *paid] }
    - *enqueue
    - reaches: waiting
    - deploy: { =q: [{ start: culprit, queue: =a, payload: $payload }, *paid] }
    - *pay
    - explain: { id: $job.id }
      gives: { reasons: { 0: { code: handed_back, detail: "/STEP_CHANGED[^]*culprit[^]*enerate[^]* in a step/" } } }
      eventually: true
    - cancel: { id: $job.id }
