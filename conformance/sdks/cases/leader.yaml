# A follower forwards a call and names the leader of the caller's namespace in the header `Corvo-Leader`. The clients of
# these cases know only the follower, and make one try for each call, so a call that goes to a wrong URL fails.
- name: a producer moves to the leader of its namespace
  steps:
    - follower:
      as: follower
    - connect: { client: producer, url: $follower.url, tries: 1 }
    - route: { verb: enqueue, client: producer, queue: =q, payload: 1 }
      gives: { forwarded: true }
    - route: { verb: enqueue, client: producer, queue: =q, payload: 2 }
      gives: { forwarded: false }
      eventually: true

# A stream has its headers only once, and an SDK tries a leader again after 10 s.
- name: a producer that stays on one stream moves to a leader that has failed its first probe
  tags: [sdk, streams]
  steps:
    - follower:
      as: follower
    - leaderUrl: another server
    - connect: { client: producer, url: $follower.url, tries: 1 }
    - route: &produce { verb: enqueue, client: producer, queue: =q, payload: 1 }
      gives: { requests: 0 }
      eventually: true
    - otherServer:
      gives: { received: [GetServerInfo] }
      eventually: true
    - net: {}
    - route: *produce
      gives: { forwarded: false }
      eventually: true
      withinMs: 20000

- name: "calls and a worker stay with the follower if the leader's URL {does}"
  each:
    - { does: refuses connections, url: refuses, received: [] }
    - { does: hangs, url: hangs, received: [] }
    - { does: leads to another server, url: another server, received: [GetServerInfo] }
  steps:
    - follower:
      as: follower
    - leaderUrl: $url
    - connect: { client: app, url: $follower.url, tries: 1, requestTimeoutMs: 10000 }
    - enqueue: { client: app, queue: =q, payload: 1 }
      as: job
    - enqueue: { client: app, queue: =other, payload: 2 }
    - work: { worker: =w, client: app, options: { concurrency: 1 }, handlers: [{ queue: =q }] }
    - enqueue: { client: app, queue: =other, payload: 3 }
    - event: { event: started, worker: =w }
      as: started
      gives: { job: { id: $job.id, attempt: 1 } }
    - route: { verb: enqueue, client: app, queue: =other, payload: 4 }
      gives: { forwarded: true }
    - finish: { run: $started.run, outcome: { return: 1 } }
    - job: { client: app, id: $job.id }
      gives: { state: completed, attempt: 1 }
      eventually: true
    - otherServer:
      gives: { received: $received }
      eventually: true

- name: "a client stays at the given address if {what} says so"
  each:
    - { what: an option, options: { followLeader: false }, variable: null }
    - { what: a variable, options: {}, variable: "false" }
  steps:
    - follower:
      as: follower
    - process: { env: { CORVO_FOLLOW_LEADER: $variable } }
    - connect: { url: $follower.url, tries: 1, followLeader: $options.followLeader }
    - leaderUrl: another server
    - work: { worker: =w, handlers: [{ queue: =q, echo: true }] }
    - enqueue: { queue: =q, payload: { n: 1 } }
    - event: { event: started, worker: =w }
    - pause: 1500
    - enqueue: { queue: =q, payload: { n: 2 } }
    - event: { event: started, worker: =w }
    - otherServer:
      gives: { received: [] }

# The nodes advertise addresses of their own network, as they do in Kubernetes. An SDK that waits for one of them stalls
# for at least 7 s, so calls and events have less time than that.
- name: "three nodes work behind HAProxy over {protocol} while their advertised addresses {fail}"
  each:
    - { protocol: HTTP/1.1, http2: false, fail: hang, net: { halfOpen: true } }
    - { protocol: HTTP/2, http2: true, fail: hang, net: { halfOpen: true } }
    - { protocol: HTTP/2, http2: true, fail: refuse connections, net: { down: true } }
  steps:
    - follower:
    - proxy: { program: haproxy, http2Upstream: $http2, direct: true }
      as: proxy
    - net: $net
    - connect: { client: app, url: $proxy.url, tries: 1, requestTimeoutMs: 6000 }
    - work: { worker: =w, client: app, handlers: [{ queue: =q, echo: true }] }
    - &enqueue
      enqueueEach: { client: app, jobs: [{ $times: 5, queue: =q, payload: { n: $i }, options: { maxAttempts: 1 } }] }
      gives: { outcomes: [{ $times: 5, id: $any }] }
    - &started
      event: { event: started, worker: =w, job: { payload: { n: 4 } } }
      withinMs: 6000
    - pause: 700
    - *enqueue
    - *started
    - pause: 700
    - *enqueue
    - *started
    - queue: { client: app, queue: =q }
      gives: { completed: 15 }
      eventually: true
      withinMs: 6000
