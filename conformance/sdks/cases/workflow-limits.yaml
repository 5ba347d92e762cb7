# What limits do to suspended jobs, wake-ups and children, and the room for unread signals.
- name: a job that sleeps between two steps pays its rate limits once
  steps:
    - setThrottle: { queue: =q, rate: 1, windowMs: 3600000 }
    - limits.put: { name: =api, queues: [=q], rate: 1, periodMs: 3600000 }
    - { enqueue: { queue: =q, payload: 1, options: { flow: { limits: { =api: {} } } } }, as: job }
    - { enqueue: { queue: =q, payload: 2 }, as: next }
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [{ step: a }, { sleep: nap, ms: 60000 }, { step: b }] }]
    - { job: { id: $job.id }, gives: { state: scheduled }, eventually: true }
    - advance: 60000
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1 } }
    - { job: { id: $next.id }, gives: { state: pending, attempt: 0 } }

- name: a full queue and a full group accept the children of steps
  steps:
    - setDepthLimit: { queue: =child, max: 2 }
    - setGroupDepthLimit: { queue: =child, max: 1 }
    - { enqueue: { queue: =q, payload: 1, options: { flow: { group: acme } } }, as: job }
    - work:
        worker: =w
        options: { concurrency: 1 }
        handlers:
          - { queue: =q, program: [{ callAll: parts, queue: =child, payloads: [{ n: 1 }, { n: 2 }, { n: 3 }, { n: 4 }] }] }
    - { job: { id: $job.id }, gives: { state: scheduled }, eventually: true }
    - connect: { client: once, tries: 1 }
    - { enqueue: { client: once, queue: =child, payload: {} }, fails: QUEUE_FULL }
    - work: { worker: =v, handlers: [{ queue: =child, echo: true }] }
    - { finished: { id: $job.id }, gives: { state: completed, attempt: 1, result: [[{ n: 1 }, { n: 2 }, { n: 3 }, { n: 4 }]] } }

- name: woken jobs run in the order in which they woke up, behind the jobs that were pending
  steps:
    - { enqueue: { queue: =q, payload: a }, as: a }
    - { enqueue: { queue: =q, payload: b }, as: b }
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ waitFor: go }] }] }
    - { job: { id: $a.id }, gives: { state: scheduled }, eventually: true }
    - { job: { id: $b.id }, gives: { state: scheduled }, eventually: true }
    - stop: { worker: =w }
    - event: { event: stopped, worker: =w }
    - noFetchWaits:
    - { enqueue: { queue: =q, payload: c }, as: c }
    - signalJob: { id: $a.id, name: go, value: true }
    - signalJob: { id: $b.id, name: go, value: true }
    - { explain: { id: $b.id }, gives: { place: 3 } }
    - { fetch: { queues: [=q], count: 9 }, gives: { jobs: [{ id: $c.id }, { id: $a.id }, { id: $b.id }] } }

- name: unread signals can be deleted by name
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - signalJob: { id: $job.id, name: paid, value: wrong }
    - signalJob: { id: $job.id, name: note, value: 1 }
    - { deleteSignals: { id: $job.id, name: paid }, gives: { deleted: 1 } }
    - signalJob: { id: $job.id, name: paid, value: right }
    - work: { worker: =w, handlers: [{ queue: =q, program: [{ waitFor: paid }] }] }
    - { finished: { id: $job.id }, gives: { result: [right] } }
    - { steps: { id: $job.id }, gives: { unreadSignals: [{ name: note }] } }
    - { deleteSignals: { id: $job.id, name: note }, fails: WRONG_STATE }
