# What a workflow settles when it completes or continues. `steps.yaml` says how to read these cases.
- name: a job that completes lets its children run on, except for an attached one and the loser of a race
  steps:
    - deploy:
        =q:
          - { start: mail, queue: =child, payload: 1 }
          - { start: reminder, queue: =child, payload: 2, attached: true }
          - { start: slow, queue: =child, payload: 3 }
          - { first: race, children: [slow], timeoutMs: 0 }
    - &enqueue { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - { reaches: completed, as: done }
    - reaches: { id: $done.result.1, state: cancelled }
    - reaches: { id: $done.result.2, state: cancelled }
    - deploy: { =child: [{ return: sent }] }
    - { reaches: { id: $done.result.0, state: completed }, gives: { result: sent } }

- name: a job that continues lets its child run on
  steps:
    - deploy: { =q: [{ start: mail, queue: =child, payload: 1 }, { wait: end }] }
    - *enqueue
    - outcomes: [{ label: end, outcomes: [{ continue: { checkpoint: 2 } }, { discard: { cause: enough } }] }]
    - reaches: dead
    - deploy: { =child: [{ step: send }] }
    - event: { event: ran, step: send }

- name: "an exhausted step that the handler has caught parks the job, and {what}"
  each:
    - { what: a retry undoes it, skip: false, acts: [undo charge] }
    - { what: skipping the undo keeps it, skip: true, acts: [] }
  steps:
    - deploy:
        =q:
          - try: [&charge { step: charge, attempts: 1, undo: &undo { queue: =undo, payload: 1 }, program: [{ throw: timeout }] }]
            catch: [{ step: other-provider }]
    - *enqueue
    - { reaches: parked, gives: { error: /^UNDO_UNDECIDED.*"charge"/ } }
    - { steps: { id: $job.id }, gives: { steps: [{ undos: [{ undecided: true }] }, { name: other-provider }] } }
    - { acted: {}, gives: [charge, other-provider] }
    - retry: { id: $job.id, skipUndo: $skip }
    - reaches: completed
    - { acted: {}, gives: $acts }

- name: "a handler that {what} an exhausted step completes"
  each:
    - { what: undoes, decide: { undoCaught: void }, acts: [charge, undo charge, other-provider] }
    - { what: keeps, decide: { keepCaught: accept }, acts: [charge, other-provider] }
  steps:
    - deploy: { =q: [{ try: [*charge], catch: [$decide, { step: other-provider }] }] }
    - *enqueue
    - reaches: completed
    - { acted: {}, gives: $acts }

- name: undoing the error of a group undoes the failed steps of all its branches, and no others
  steps:
    - deploy:
        =q:
          - try: [{ all: pay, branches: { a: [*charge], b: [*charge], c: [{ step: book, undo: *undo }] } }]
            catch: [{ undoCaught: void }]
    - *enqueue
    - { reaches: completed, gives: { undoCount: 3, undoneCount: 2 } }

- name: a rollback undoes a step that was kept
  steps:
    - deploy: { =q: [{ try: [*charge], catch: [{ keepCaught: accept }] }, { discard: { cause: no stock } }] }
    - *enqueue
    - reaches: dead
    - { acted: {}, gives: [charge, undo charge] }

- name: undo without a failure is a mistake
  steps:
    - deploy: { =q: [{ undoCaught: void }] }
    - *enqueue
    - { reaches: parked, gives: { error: /^INVALID_STEP/ } }

- name: a signal that comes after its wait has timed out parks the job, and a retry lets it complete
  steps:
    - deploy: { =q: [{ waitFor: paid, timeoutMs: 0, default: unpaid }, { waitFor: reminded }] }
    - *enqueue
    - reaches: waiting
    - signalJob: { id: $job.id, name: paid, value: 12 }
    - signalJob: { id: $job.id, name: reminded, value: 1 }
    - { reaches: parked, gives: { error: /^SIGNAL_UNREAD.*"paid"/ } }
    - { steps: { id: $job.id }, gives: { unreadSignals: [{ name: paid, value: 12 }] } }
    - retry: { id: $job.id }
    - { reaches: completed, gives: { result: [unpaid, 1] } }

- name: "a wait that has skipped a signal parks the job at its deadline, and after a retry {what}"
  each:
    - { what: the corrected handler gets the signal, wait: { waitFor: amount, timeoutMs: 10000, default: 7 }, result: ["12"] }
    - { what: the same handler times out, wait: &picky { waitFor: amount, returns: integer, timeoutMs: 10000, default: 7 }, result: [7] }
  steps:
    - deploy: { =q: [*picky] }
    - *enqueue
    - reaches: waiting
    - advance: 9000
    - signalJob: { id: $job.id, name: amount, value: "12" }
    - reaches: waiting
    - { steps: { id: $job.id }, gives: { steps: [{ skipReason: /int/ }, { name: "amount#2", state: open }] } }
    - advance: 1000
    - { reaches: parked, gives: { error: /^SIGNAL_SKIPPED.*"amount"/ } }
    - deploy: { =q: [$wait] }
    - retry: { id: $job.id }
    - { reaches: completed, gives: { result: $result } }

- name: a child whose result cannot be stored parks its parent, whose retry runs the child again with the same keys
  steps:
    - deploy: { =q: [{ call: ship, queue: =child, payload: 1 }], =child: [{ step: label }, { returnEdge: opaque }] }
    - *enqueue
    - { reaches: parked, gives: { error: /result could not be stored/ } }
    - deploy: { =q: [{ call: ship, queue: =child, payload: 1 }], =child: [{ step: label }, { return: shipped }] }
    - retry: { id: $job.id }
    - { reaches: completed, gives: { result: [shipped] } }
    - { acted: {}, gives: [label] }
