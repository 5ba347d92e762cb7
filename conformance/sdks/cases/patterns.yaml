# Workers with many queues, and patterns that select related queues.
- name: a worker serves 1,000 queues by name, and takes no job from another queue
  steps:
    - enqueue: { queue: =q.other, payload: {} }
    - work: { worker: =w, handlers: [{ $times: 1000, queue: "=q.${i}", echo: true }] }
    - call: { queue: =q.999, payload: { n: 1 } }
      gives: { value: { n: 1 } }
    - enqueueMany: { jobs: [{ $times: 120, queue: "=q.${i}", payload: {} }] }
    - countQueues: { pattern: =q.* }
      gives: { matched: 122, completed: 121, pending: 1 }
      eventually: true
    - handle: { worker: =w, queue: =q.other }
    - event: { event: started, worker: =w, job: { queue: =q.other } }
      as: run
      withinMs: 15000
    - finish: { run: $run.run, outcome: { return: 1 } }
    - destroyQueues: { pattern: =q.*, confirm: =q.* }

- name: a queue's own handler wins over a pattern, and a longer pattern over a shorter one
  steps:
    - work: { worker: =w, handlers: [{ pattern: =q.* }, { pattern: =q.*.eu.*.eu }, { queue: =q.own, echo: true }] }
    - call: { queue: =q.own, payload: { n: 1 } }
      gives: { value: { n: 1 } }
    - call: { queue: =q.a.eu.b.eu, payload: {} }
      gives: { value: =q.*.eu.*.eu }
    - call: { queue: =q.a.eu.eu, payload: {} }
      gives: { value: =q.* }

- name: a pattern without a wildcard is rejected
  steps:
    - work: { worker: =w, handlers: [{ pattern: =q }] }
      fails: INVALID_ARGUMENT

- name: a worker with a pattern keeps {what}
  each:
    - { what: its weights, options: { concurrency: 1, prefetch: 0 }, first: { queue: =a, echo: true, weight: 3 }, starts: 14..16 }
    - { what: its strict order, options: { concurrency: 1, prefetch: 0, order: strict }, first: { queue: =a, echo: true }, starts: 20 }
  steps:
    - enqueueMany: { jobs: [{ $times: 20, queue: =b, payload: {} }, { $times: 20, queue: =a, payload: {} }] }
    - work: { worker: =w, options: $options, handlers: [$first, { queue: =b, echo: true }, { pattern: =q.* }] }
    - starts: 20
      gives: { queues: { =a: $starts } }

- name: a worker sends its {what} again to a new leader
  each:
    - { what: patterns, handlers: [{ pattern: =q.* }], value: =q.* }
    - { what: queues, handlers: [{ queue: =q.before, echo: true }, { queue: =q.after, echo: true }], value: {} }
  steps:
    - work: { worker: =w, handlers: $handlers }
    - call: { queue: =q.before, payload: {} }
    - killLeader: {}
    - call: { queue: =q.after, payload: {} }
      gives: { value: $value }

- name: a limit with a pattern applies to jobs that do not name it
  tags: [sdk]
  steps:
    - enqueueMany: { jobs: [{ $times: 2, queue: "=q.${i}", payload: $i }] }
    - limits.put: { name: =l, patterns: [=q.*], concurrency: 1 }
    - fetch: { queues: [=q.0, =q.1], count: 2 }
      gives: { jobs: [{ queue: =q.0 }] }
    - countQueues: { pattern: =q.* }
      gives: { pending: 1, active: 1 }
    - limits.delete: { name: =l }
    - fetch: { queues: [=q.0, =q.1], count: 2 }
      gives: { jobs: [{ queue: =q.1 }] }

- name: a pause and a limit cover a queue that is created later
  tags: [sdk]
  steps:
    - queue: { queue: =q.new }
      gives: { pending: 0, paused: false }
    - limits.put: { name: =l, queues: [=q.*], concurrency: 1 }
      fails: NOT_FOUND
    - limits.put: { name: =l, patterns: [=q.*], concurrency: 1 }
    - pauseQueues: { pattern: =q.* }
    - enqueueMany: { jobs: [{ $times: 2, queue: "=q.${i}", payload: $i, options: { flow: { limits: { =l: { key: k } } } } }] }
    - queue: { queue: =q.0 }
      gives: { paused: true, pausedByPattern: =q.* }
    - resumeQueues: { pattern: =q.* }
      gives: { matched: 2 }
    - fetch: { queues: [=q.0, =q.1], count: 2 }
      gives: { jobs: [{ queue: =q.0 }] }
    - clearQueues: { pattern: =q.*, confirm: "yes" }
      fails: INVALID_VALUE
    - clearQueues: { pattern: =q.*, confirm: =q.* }
    - countQueues: { pattern: =q.* }
      gives: { pending: 0, active: 1 }
