# The leader of three nodes is killed. During an election a read may be stale, so these cases wait for what they expect.
- name: calls and a worker go on at the next leader, and everything counts once
  steps:
    - work: { worker: =w, options: { concurrency: 1 }, handlers: [{ queue: =q }] }
    - enqueue: { queue: =q, payload: 1, options: { requestId: =once } }
      as: first
    - event: { event: started, worker: =w }
      as: one
    - killLeader:
    - finish: { run: $one.run, outcome: { return: 1 } }
    - enqueue: { queue: =q, payload: 1, options: { requestId: =once } }
      gives: { id: $first.id }
    - enqueue: { queue: =q, payload: 2 }
      as: second
    - event: { event: started, worker: =w }
      as: two
      gives: { job: { id: $second.id, attempt: 1 } }
    - finish: { run: $two.run, outcome: { return: 2 } }
    - job: { id: $second.id }
      gives: { state: completed, result: 2, attempt: 1 }
      eventually: true
    - job: { id: $first.id }
      gives: { state: completed, result: 1, attempt: 1 }
      eventually: true

- name: "a lease of the last leader is good for {verb}, with its fence only"
  each:
    - { verb: ack, gives: { state: completed, attempt: 1 } }
    - { verb: fail, gives: { state: retrying, attempt: 1 } }
    - { verb: release, gives: { state: pending, attempt: 0 } }
  steps:
    - make: { queue: =q, is: active }
      as: job
    - killLeader:
    - do: { verb: $verb, id: $job.id, fence: "999999999999", error: "no" }
      fails: STALE_FENCE
    - do: { verb: $verb, id: $job.id, fence: $job.fence, error: "no" }
    - job: { id: $job.id }
      gives: $gives
      eventually: true

- name: the next leader knows unique keys and delays
  steps:
    - enqueue: { queue: =q, payload: 1, options: { uniqueKey: k, delayMs: 5000 } }
      as: job
    - killLeader:
    - enqueue: { queue: =q, payload: 2, options: { uniqueKey: k } }
      gives: { id: $job.id, duplicate: true }
    - advance: 4999
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }
    - advance: 1
    - fetch: { queues: [=q] }
      gives: { jobs: [{ id: $job.id, payload: 1 }] }
