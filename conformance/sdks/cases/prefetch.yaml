# A worker fetches jobs ahead of its free slots only where that harms no job and no other worker. A job that was fetched
# ahead and given back has `releases`, so a case can see that afterwards.

# Without fetching ahead, one slot needs a frame for each job.
- name: a worker with fast handlers fetches ahead
  steps:
    - enqueueMany: { jobs: [{ $times: 500, queue: =q, payload: { n: $i } }] }
    - count:
    - work: { worker: =w, options: { concurrency: 1, shutdownTimeoutMs: 20000 }, handlers: [{ queue: =q, echo: true }] }
    - event: { event: started, worker: =w, job: { payload: { n: 499 } } }
    - counted:
      gives: { frames: 0..400, requests: 0..400 }
    - queue: { queue: =q }
      gives: { completed: 500 }
      eventually: true

- name: a worker with slow handlers leaves waiting jobs to other workers
  steps:
    - enqueueMany: { jobs: [{ $times: 5, queue: =q, payload: $i }] }
    - work: { worker: =w, options: { concurrency: 1 }, handlers: [{ queue: =q }] }
    - &started
      event: { event: started, worker: =w }
      as: run
    - pause: 100
    - &finish
      finish: { run: $run.run, outcome: { return: 1 } }
    - *started
    - pause: 100
    - *finish
    - *started
    - fetch: { queues: [=q], count: 9 }
      gives: { jobs: [{ payload: 3, releases: 0 }, { payload: 4, releases: 0 }] }

- name: "with prefetch 0, a worker with fast handlers does not fetch ahead"
  steps:
    - enqueueMany: { jobs: [{ $times: 50, queue: =q, payload: { n: $i } }, { queue: =q, payload: { wait: true } }, { $times: 5, queue: =q, payload: {} }] }
    - work: { worker: =w, options: { concurrency: 1, prefetch: 0 }, handlers: [{ queue: =q, echo: true }] }
    - &blocked
      event: { event: started, worker: =w, job: { payload: { wait: true } } }
      as: run
    - fetch: { queues: [=q], count: 9 }
      gives: { jobs: [{ $times: 5, releases: 0 }] }

- name: jobs that were fetched ahead go back when a handler turns out to be slow
  steps:
    - enqueueMany: { jobs: [{ $times: 150, queue: =q, payload: { n: $i } }, { queue: =q, payload: { wait: true } }, { $times: 20, queue: =q, payload: {} }] }
    - work: { worker: =w, options: { concurrency: 1 }, handlers: [{ queue: =q, echo: true }] }
    - *blocked
    - queue: { queue: =q }
      gives: { active: 1 }
      eventually: true
    - *finish
    - queue: { queue: =q }
      gives: { completed: 171 }
      eventually: true
    - taken: { event: started, job: { attempt: 2 } }
      gives: { count: 0 }

# If its worker crashed, such a job would die without having started.
- name: "a last attempt is never fetched ahead, {how}"
  each: [{ how: with fast handlers, options: { concurrency: 1 } }, { how: with prefetch 5, options: { concurrency: 1, prefetch: 5 } }]
  steps:
    - enqueueMany: { jobs: [{ $times: 50, queue: =q, payload: { n: $i } }, { queue: =q, payload: { wait: true }, options: { maxAttempts: 1 } }, { $times: 5, queue: =q, payload: {}, options: { maxAttempts: 1 } }] }
    - work: { worker: =w, options: $options, handlers: [{ queue: =q, echo: true }] }
    - *blocked
    - pause: 200
    - queue: { queue: =q }
      gives: { pending: 5 }
    - fetch: { queues: [=q], count: 3 }
      gives: { jobs: [{ $times: 3, releases: 0 }] }
    - *finish
    - queue: { queue: =q }
      gives: { completed: 53 }
      eventually: true

- name: a worker that stops gives back the jobs that it has not started, at once
  steps:
    - enqueueMany: { jobs: [{ $times: 8, queue: =q, payload: $i }] }
    - work: { worker: =w, options: { concurrency: 1, prefetch: 5, shutdownTimeoutMs: 600000 }, handlers: [{ queue: =q }] }
    - *started
    - { queue: { queue: =q }, gives: { active: 6, pending: 2 }, eventually: true }
    - stop: { worker: =w }
    - queue: { queue: =q }
      gives: { active: 1, pending: 7 }
      eventually: true
    - *finish
    - event: { event: stopped, worker: =w }
    - taken: { event: started }
      gives: { count: 0 }
    - fetch: { queues: [=q], count: 9 }
      gives: { jobs: [{ $times: 7, attempt: 1, releases: 0 }] }

# The first job takes 5 s of the server's time, during which the throttle would let the nine others be fetched. The clock
# then stands still, so all starts that follow are in the same second.
- name: fetching ahead does not defeat a throttle
  steps:
    - enqueueMany: { jobs: [{ queue: =q, payload: { wait: true } }, { $times: 9, queue: =q, payload: { n: $i } }] }
    - setThrottle: { queue: =q, rate: 2, windowMs: 1000 }
    - work: { worker: =w, options: { concurrency: 1, prefetch: 10 }, handlers: [{ queue: =q, echo: true }] }
    - *blocked
    - &second { advance: 1001 }
    - &moment { pause: 150 }
    - *second
    - *moment
    - *second
    - *moment
    - *second
    - *moment
    - *second
    - *moment
    - *finish
    - *started
    - pause: 500
    - taken: { event: started }
      gives: { count: 0..2 }
    - *second
    - *started
