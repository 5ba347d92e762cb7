# Real reverse proxies with Debian's default configuration; see `real-proxies.ts`. Each case has a driver process of its
# own, so an SDK that lets a network error end its process fails only that case.

# The jobs have one attempt, so they die if a transport that cannot work leases them.
- name: "a producer and a worker work behind {what}"
  each:
    - { what: nginx with grpc_pass, proxy: { program: nginx, http2: true, http2Upstream: true } }
    - { what: nginx with grpc_pass and TLS, proxy: { program: nginx, tls: true, http2: true, http2Upstream: true, forwardsHeaders: true, bodySizeMax: 16m } }
    - { what: nginx with proxy_pass, proxy: { program: nginx } }
    - { what: nginx with proxy_pass and TLS, proxy: { program: nginx, tls: true } }
    - { what: nginx with http2 and proxy_pass, proxy: { program: nginx, http2: true } }
    - { what: "nginx with http2, proxy_pass and TLS", proxy: { program: nginx, tls: true, http2: true } }
    - { what: nginx with proxy_pass below a path, proxy: { program: nginx, path: /jobs/corvo, forwardsHeaders: true } }
    - { what: nginx with grpc_pass below a path, proxy: { program: nginx, tls: true, http2: true, http2Upstream: true, path: /corvo } }
    - { what: HAProxy, proxy: { program: haproxy } }
    - { what: HAProxy with proto h2, proxy: { program: haproxy, http2Upstream: true, forwardsHeaders: true } }
  steps:
    - proxy: $proxy
      as: front
    - &process
      process: { env: { CORVO_CA_CERT: $front.certificate } }
    - &connect
      connect: { url: $front.url }
    - enqueue: { queue: =q, payload: 1, options: { maxAttempts: 1 } }
      as: first
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - event: { event: started, worker: =w }
      as: one
      gives: { job: { id: $first.id, attempt: 1 } }
    - checkpoint: { run: $one.run, value: 5 }
    - finish: { run: $one.run, outcome: { return: 1 } }
    - finished: { id: $first.id }
      gives: { state: completed, result: 1 }
    - enqueue: { queue: =q, payload: 2, options: { maxAttempts: 1 } }
      as: second
    - event: { event: started, worker: =w }
      as: two
      gives: { job: { id: $second.id, attempt: 1 } }
    - finish: { run: $two.run, outcome: { return: 2 } }
    - job: { id: $second.id }
      gives: { state: completed, result: 2 }
      eventually: true
    - subscribe: { jobIds: [$first.id], count: 1 }
      gives: { events: [{ jobId: $first.id }] }
    - job: { id: job_00000000000000000000000000 }
      fails: NOT_FOUND
    - stop: { worker: =w }
    - event: { event: stopped, worker: =w }
      gives: { error: null }

- name: "single enqueues share a stream behind {what}"
  tags: [streams]
  each:
    - { what: nginx with grpc_pass and TLS, proxy: { program: nginx, tls: true, http2: true, http2Upstream: true } }
    - { what: HAProxy with proto h2, proxy: { program: haproxy, http2Upstream: true } }
  steps:
    - proxy: $proxy
      as: front
    - *process
    - *connect
    - route: { verb: enqueue, queue: =q, payload: 0 }
      gives: { frames: $any, requests: 0 }
      eventually: true

- name: "reads and cancellations share frames behind {what}"
  tags: [sdk]
  each:
    - { what: nginx with proxy_pass, proxy: { program: nginx } }
    - { what: nginx with http2 and proxy_pass, proxy: { program: nginx, http2: true } }
    - { what: nginx with grpc_pass, proxy: { program: nginx, http2: true, http2Upstream: true } }
  steps:
    - enqueueMany: { jobs: [{ $times: 30, queue: =q, payload: 1 }] }
      as: many
    - proxy: $proxy
      as: front
    - *process
    - *connect
    - count:
    - cancelEach: { jobs: $many.jobs }
      gives: { outcomes: [{ $times: 30, status: cancelled }] }
    - jobEach: { jobs: $many.jobs }
      gives: { outcomes: [{ $times: 30, state: cancelled }] }
    - counted:
      gives: { callFrames: 1..60, reads: 30 }

# nginx allows 1 MiB for a request, and a stream is one request.
- name: "ten enqueues and ten results of 200 kB at once pass {what}"
  each:
    - { what: nginx with grpc_pass, proxy: { program: nginx, http2: true, http2Upstream: true } }
    - { what: nginx with proxy_pass, proxy: { program: nginx } }
  steps:
    - enqueueMany: { jobs: [{ $times: 10, queue: =q, payload: { text: $long:200000 }, options: { maxAttempts: 1 } }] }
    - proxy: $proxy
      as: front
    - *process
    - *connect
    - work: { worker: =w, options: { concurrency: 10 }, handlers: [{ queue: =q, echo: true }] }
    - queue: { queue: =q }
      gives: { completed: 10 }
      eventually: true
    - enqueueEach: { jobs: [{ $times: 10, queue: =q, payload: { text: $long:200000 }, options: { maxAttempts: 1 } }] }
      gives: { outcomes: [{ $times: 10, id: $any, duplicate: false }] }
    - call: { queue: =q, payload: { n: 1 } }
      gives: { value: { n: 1 } }
    - queue: { queue: =q }
      gives: { completed: 21, pending: 0, active: 0, dead: 0 }
      eventually: true
    - stop: { worker: =w }
    - event: { event: stopped, worker: =w }
      gives: { error: null }

- name: "an item that is too large for {what} fails alone"
  each:
    - { what: nginx with grpc_pass, proxy: { program: nginx, tls: true, http2: true, http2Upstream: true, bodySizeMax: 100k } }
    - { what: nginx with proxy_pass, proxy: { program: nginx, bodySizeMax: 100k } }
  steps:
    - proxy: $proxy
      as: front
    - *process
    - *connect
    - enqueue: { queue: =q, payload: 0, options: { maxAttempts: 1 } }
      as: large
    - work: { worker: =w, options: { concurrency: 2 }, handlers: [{ queue: =q }] }
    - event: { event: started, worker: =w, job: { id: $large.id } }
      as: one
    - enqueueEach: { jobs: [{ queue: =q, payload: 1 }, { queue: =other, payload: $long:200000 }, { queue: =other, payload: 2 }] }
      as: each
      gives: { outcomes: [{ id: $any }, { error: { message: /large|limit/, outcomeUnknown: false } }, { id: $any }] }
    - event: { event: started, worker: =w, job: { id: $each.outcomes.0.id } }
      as: two
    - finish: { run: $one.run, outcome: { return: $long:200000 } }
    - finish: { run: $two.run, outcome: { return: 1 } }
    - finished: { id: $each.outcomes.0.id }
      gives: { state: completed }
    - job: { id: $large.id }
      gives: { state: completed, resultError: /large|limit/ }
      eventually: true
    - queue: { queue: =other }
      gives: { pending: 1 }

- name: "no job suffers from a {event} of {what}"
  each:
    - { event: reload, what: nginx with grpc_pass, proxy: { program: nginx, http2: true, http2Upstream: true } }
    - { event: restart, what: nginx with proxy_pass, proxy: { program: nginx } }
    - { event: restart, what: HAProxy with proto h2, proxy: { program: haproxy, http2Upstream: true } }
  steps:
    - proxy: $proxy
      as: front
    - *process
    - *connect
    - work: { worker: =w, handlers: [{ queue: =q, echo: true }] }
    - enqueue: { queue: =q, payload: { wait: true }, options: { maxAttempts: 1 } }
    - event: { event: started, worker: =w }
      as: run
    - disturbProxy: $event
    - finish: { run: $run.run, outcome: { return: 1 } }
    - &enqueue
      enqueueEach: { jobs: [{ $times: 5, queue: =q, payload: { n: $i }, options: { maxAttempts: 1 } }] }
      gives: { outcomes: [{ $times: 5, id: $any }] }
    - queue: { queue: =q }
      gives: { completed: 6, pending: 0, active: 0 }
      eventually: true

# The proxy answers with 502 meanwhile.
- name: "a call is retried while the server behind {what} is away"
  each:
    - { what: nginx with grpc_pass, proxy: { program: nginx, http2: true, http2Upstream: true } }
    - { what: nginx with proxy_pass, proxy: { program: nginx } }
  steps:
    - proxy: $proxy
      as: front
    - *process
    - *connect
    - enqueue: { queue: =q, payload: 0 }
    - net: { down: true, forMs: 300 }
    - *enqueue
    - queue: { queue: =q }
      gives: { pending: 6 }

# nginx resets a silent request after 60 s, and HAProxy after 50 s.
- name: "an idle producer and worker outlast the timeouts of {what}"
  tags: [slow]
  each:
    - { what: nginx with grpc_pass, proxy: { program: nginx, http2: true, http2Upstream: true } }
    - { what: HAProxy with proto h2, proxy: { program: haproxy, http2Upstream: true } }
  steps:
    - proxy: $proxy
      as: front
    - *process
    - *connect
    - work: { worker: =w, handlers: [{ queue: =q, echo: true }] }
    - *enqueue
    - pause: 65000
    - *enqueue
    - queue: { queue: =q }
      gives: { completed: 10, pending: 0, active: 0 }
      eventually: true
