# Addresses, host names, forward proxies, and networks that go silent.
- name: every kind of call works with an IPv6 address
  steps:
    - serveAt: "::1"
      as: server
    - connect: { client: app, url: "http://[::1]:${server.port}" }
    - enqueue: { client: app, queue: =q, payload: 1 }
      as: job
    - job: { client: app, id: $job.id }
      gives: { state: pending }
    - explain: { client: app, id: $job.id }
      gives: { state: pending }
    - cancel: { client: app, id: $job.id }
      gives: { status: cancelled }
    - work: { worker: =w, client: app, handlers: [{ queue: =q, echo: true }] }
    - call: { client: app, queue: =q, payload: { n: 1 } }
      gives: { value: { n: 1 } }

# gRPC's resolver would keep the former address for 30 s.
- name: a producer and a worker follow a host name to its new address
  steps:
    - serveAt: 127.0.0.2
      as: server
    - process: { resolves: true }
    - connect: { url: "http://${server.name}:${server.port}", requestTimeoutMs: 5000 }
    - work: { worker: =w, handlers: [{ queue: =q, echo: true }] }
    - enqueue: { queue: =q, payload: { n: 1 } }
    - event: { event: started, worker: =w }
    - serveAt: 127.0.0.3
    - enqueue: { queue: =q, payload: { n: 2 }, options: { requestId: =second } }
      eventually: true
      withinMs: 15000
    - event: { event: started, worker: =w, job: { payload: { n: 2 } } }
      withinMs: 10000

# Only the forward proxy can resolve the server's name. Nothing listens on port 1.
- name: "a producer and a worker use the forward proxy in {variable}"
  each:
    - { variable: HTTP_PROXY, ignored: HTTPS_PROXY, noProxy: "other.test,orvo.test,queue.corvo.test:1" }
    - { variable: http_proxy, ignored: HTTP_PROXY, noProxy: null }
  steps:
    - serveAt: 127.0.0.2
      as: server
    - proxy: { program: tinyproxy }
      as: forward
    - process: { env: { $variable: $forward.url, $ignored: "http://127.0.0.1:1", NO_PROXY: $noProxy } }
    - connect: { url: "http://${server.name}:${server.port}" }
    - &work
      work: { worker: =w, handlers: [{ queue: =q, echo: true }] }
    - &call
      call: { queue: =q, payload: { n: 1 }, options: { maxAttempts: 1 }, timeoutMs: 60000 }
      gives: { value: { n: 1 } }

- name: a producer and a worker tunnel TLS through the forward proxy in HTTPS_PROXY
  steps:
    - proxy: { program: nginx, tls: true, http2: true, http2Upstream: true }
      as: front
    - serveAt: 127.0.0.2
      as: server
    - proxy: { program: tinyproxy }
      as: forward
    - process: { env: { HTTPS_PROXY: $forward.url, HTTP_PROXY: "http://127.0.0.1:1", CORVO_CA_CERT: $front.certificate } }
    - connect: { url: "https://${server.name}:${server.port}" }
    - *work
    - *call

- name: "no forward proxy is used for {what}"
  each:
    - { what: a host in NO_PROXY, variable: NO_PROXY, hosts: "other.test, queue.corvo.test", host: queue.corvo.test }
    - { what: a domain in no_proxy, variable: no_proxy, hosts: .corvo.test, host: queue.corvo.test }
    - { what: a domain without a leading dot, variable: NO_PROXY, hosts: corvo.test, host: queue.corvo.test }
    - { what: any host if NO_PROXY is a star, variable: NO_PROXY, hosts: "*", host: queue.corvo.test }
    - { what: a loopback address, variable: NO_PROXY, hosts: null, host: 127.0.0.1 }
    - { what: localhost, variable: NO_PROXY, hosts: null, host: localhost }
  steps:
    - serveAt: 127.0.0.1
      as: server
    - process: { resolves: true, env: { http_proxy: "http://127.0.0.1:1", $variable: $hosts } }
    - connect: { url: "http://${host}:${server.port}" }
    - enqueue: { queue: =q, payload: 1 }

# Without TLS, nginx with `http2` accepts nothing but HTTP/2.
- name: the transport http1 never uses HTTP/2
  tags: [streams]
  steps:
    - proxy: { program: nginx, http2: true, http2Upstream: true }
      as: front
    - connect: { client: auto, url: $front.url }
    - enqueue: { client: auto, queue: =q, payload: 1 }
    - connect: { client: old, url: $front.url, transport: http1, tries: 2 }
    - enqueueEach: { client: old, jobs: [{ queue: =q, payload: 2 }] }
      gives: { outcomes: [{ error: { reason: /^(?!CRASH|UNSUPPORTED|INVALID_ARGUMENT)./ } }] }

- name: an idle worker and producer outlast a server that is silent for 45 s
  tags: [slow]
  steps:
    - process:
    - connect:
    - *work
    - *call
    - freeze: true
    - pause: 45000
    - freeze: false
    - *call

# New connections work, but the open ones never carry anything again, and nothing tells the SDK so.
- name: a worker and a producer replace connections that a firewall has forgotten
  tags: [slow]
  steps:
    - process:
    - connect:
    - *work
    - *call
    - net: { forgetsConnections: true }
    - enqueue: { queue: =q, payload: { n: 2 }, options: { maxAttempts: 1, requestId: =second } }
      as: job
      eventually: true
      withinMs: 120000
    - event: { event: started, worker: =w, job: { id: $job.id, attempt: 1 } }
      withinMs: 120000
    - queue: { queue: =q }
      gives: { completed: 2, pending: 0, active: 0 }
      eventually: true

- name: an idle worker is back at work within 15 s after its connections have gone silent
  tags: [slow]
  steps:
    - process:
    - connect:
    - *work
    - *call
    - net: { forgetsConnections: true }
    - rest: { path: enqueue, body: { queue: =q, payload: { n: 2 } } }
      as: job
    - event: { event: started, worker: =w, job: { id: $job.json.job_id, attempt: 1 } }
      withinMs: 15000

- name: "a client says where it has looked for Corvo, and what to check, if {what}"
  tags: [sdk]
  each:
    - { what: nothing listens, scheme: http, host: 127.0.0.3, path: "", says: "/reach Corvo at http://127.0.0.3:\\d+: no server is listening.*CORVO_SERVER/" }
    - { what: it is given the dashboard, scheme: http, host: 127.0.0.2, path: /ui, says: "/reach Corvo at http:\\S+/ui: .*not come from Corvo's API.*CORVO_SERVER/" }
    - { what: the server has no TLS, scheme: https, host: 127.0.0.2, path: "", says: "/reach Corvo at https:\\S+: the TLS handshake failed.* http://.*CORVO_SERVER/" }
  steps:
    - serveAt: 127.0.0.2
      as: server
    - connect: { client: lost, url: "${scheme}://${host}:${server.port}${path}", tries: 1 }
    - enqueueEach: { client: lost, jobs: [{ queue: =q, payload: 1 }] }
      gives: { outcomes: [{ error: { reason: UNAVAILABLE, message: $says } }] }
# A proxy answers with 404 while its routes change.
- name: "a producer and a worker go to the next URL if the first {does}"
  each: [{ does: refuses connections, host: 127.0.0.3 }, { does: answers with 404, host: 127.0.0.2 }]
  steps:
    - { serveAt: 127.0.0.2, as: server }
    - connect: { client: producer, url: &urls "http://${host}:${server.port}/nowhere,http://127.0.0.2:${server.port}" }
    - connect: { client: worker, url: *urls }
    - work: { worker: =w, client: worker, handlers: [{ queue: =q, echo: true }] }
    - { call: { client: producer, queue: =q, payload: { n: 1 } }, gives: { value: { n: 1 } } }
