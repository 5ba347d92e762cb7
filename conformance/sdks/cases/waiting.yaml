# Jobs that would wait for each other, and the root cause of a wait. The handlers run programs, which DRIVER.md describes.
- name: "a handler catches the deadlock of {what} in its own sequence"
  each:
    - { what: a child, call: [{ call: part, queue: =q, payload: 1, options: { flow: { sequence: { key: k } } } }] }
    - what: a detached child that it waits for
      call: [{ start: part, queue: =q, payload: 1, detached: true, options: { delayMs: 86400000, flow: { sequence: { key: k } } } }, { first: race, children: [part] }]
  steps:
    - work:
        worker: =w
        handlers: [{ queue: =q, program: [{ try: $call, catch: [{ step: undo, program: [{ return: undone }] }] }] }]
    - { enqueue: { queue: =q, payload: 0, options: { flow: { sequence: { key: k } } } }, as: job }
    - { finished: { id: $job.id }, gives: { state: completed, result: [{ failed: part, value: [undone] }] } }
    - steps: { id: $job.id }
      gives: { steps: { 0: { name: part, state: failed, errorReason: DEADLOCK, error: /is in a sequence behind/ } } }

- name: of two opposite transfers, the second fails and the first continues
  steps:
    - { enqueue: { queue: =a, payload: 1, options: { flow: { sequence: { key: k } } } }, as: first }
    - { enqueue: { queue: =b, payload: 2, options: { flow: { sequence: { key: k } } } }, as: second }
    - work:
        worker: =w
        handlers: [{ queue: =a, program: [{ call: credit, queue: =b, payload: 3, options: { flow: { sequence: { key: k } } } }] }]
    - { job: { id: $first.id }, gives: { state: scheduled }, eventually: true }
    - explain: { id: $first.id }
      gives: { rootCause: { jobId: $second.id, reason: { code: no_worker } } }
    - work:
        worker: =v
        handlers:
          - queue: =b
            program: [{ try: [{ call: credit, queue: =a, payload: 4, options: { flow: { sequence: { key: k } } } }], catch: [] }]
    - { finished: { id: $second.id }, gives: { state: completed, result: [{ failed: credit }] } }
    - { steps: { id: $second.id }, gives: { steps: [{ name: credit, errorReason: DEADLOCK }] } }
    - { finished: { id: $first.id }, gives: { state: completed } }

- name: a retried job goes ahead of the job of its sequence that depends on it
  steps:
    - { enqueue: { queue: =q, payload: { n: 1 }, options: { flow: { sequence: { key: k } } } }, as: first }
    - { enqueue: { queue: =q, payload: { n: 2 }, options: { flow: { sequence: { key: k } }, dependsOn: [$first.id] } }, as: second }
    - cancel: { id: $first.id }
    - retry: { id: $first.id }
    - work: { worker: =w, handlers: [{ queue: =q, echo: true }] }
    - { finished: { id: $second.id }, gives: { state: completed } }

- name: a job cannot move behind a job that depends on it
  steps:
    - { enqueue: { queue: =a, payload: 1, options: { flow: { sequence: { key: k } } } }, as: first }
    - enqueue: { queue: =b, payload: 2, options: { flow: { sequence: { key: k } }, dependsOn: [$first.id] } }
    - { move: { id: $first.id, queue: =b }, fails: DEADLOCK }
