# How groups, priorities and queues share workers.
- name: groups with the weights 1 and 3 get a quarter and three quarters of the starts
  steps:
    - setGroupWeight: { queue: =q, group: b, weight: 3 }
    - flood: { queue: =q, count: { $scaled: [40, 1000] }, flow: { group: a } }
    - flood: { queue: =q, count: { $scaled: [40, 1000] }, flow: { group: b } }
    - cycle: { queues: [=q], times: { $scaled: [20, 400] } }
      gives: { groups: { a: { $scaled: [5, 100] }, b: { $scaled: [15, 300] } } }

- name: a group's only job does not wait for the backlog of another group
  steps:
    - flood: { queue: =q, count: { $scaled: [100, 100000] }, flow: { group: a } }
    - fetch: { queues: [=q], count: 10 }
      gives: { jobs: [{ $times: 10, payload: $i }] }
    - enqueue: { queue: =q, payload: b, options: { flow: { group: b } } }
    - groups: { queue: =q }
      gives: { groups: [{ group: a, active: 10, pending: { $scaled: [90, 99990] } }, { group: b, weight: 1, pending: 1 }] }
    - fetch: { queues: [=q] }
      gives: { jobs: [{ payload: b, flow: { group: b } }] }

- name: a full group rejects its own jobs only
  steps:
    - setGroupDepthLimit: { queue: =q, max: 1 }
    - enqueue: { queue: =q, payload: 1, options: { flow: { group: a } } }
    - connect: { client: once, tries: 1 }
    - enqueue: { client: once, queue: =q, payload: 2, options: { flow: { group: a } } }
      fails: QUEUE_FULL
    - enqueue: { queue: =q, payload: 3, options: { flow: { group: b } } }

- name: with ageing, a job that has waited long enough runs before a newer critical job
  steps:
    - setAgeing: { queue: =q, ageingMs: 10000 }
    - enqueue: { queue: =q, payload: normal }
    - advance: 19000
    - enqueue: { queue: =q, payload: early, options: { priority: critical } }
    - advance: 2000
    - enqueue: { queue: =q, payload: late, options: { priority: critical } }
    - fetch: { queues: [=q], count: 3 }
      gives: { jobs: [{ payload: early }, { payload: normal }, { payload: late }] }

- name: two busy queues share a worker equally although its first queue is empty
  steps:
    - enqueueMany: { jobs: [{ $times: 30, queue: =a, payload: {} }, { $times: 30, queue: =b, payload: {} }] }
    - work: { worker: =w, options: { concurrency: 1, prefetch: 0 }, handlers: [{ queue: =q, echo: true }, { queue: =a, echo: true }, { queue: =b, echo: true }] }
    - starts: 30
      gives: { queues: { =a: 14..16 } }

- name: a worker shares its slots between its queues by their weights
  steps:
    - enqueueMany: { jobs: [{ $times: 20, queue: =a, payload: {} }, { $times: 20, queue: =b, payload: {} }] }
    - work: { worker: =w, options: { concurrency: 1, prefetch: 0 }, handlers: [{ queue: =a, echo: true }, { queue: =b, echo: true, weight: 3 }] }
    - starts: 20
      gives: { queues: { =a: 4..6 } }
