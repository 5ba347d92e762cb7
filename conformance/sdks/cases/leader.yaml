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

# A worker waits for the probe of the leader's URL, so the probe is over when the job starts.
- name: "calls and a worker stay with the follower if the leader's URL {does}"
  each:
    - { does: refuses connections, url: refuses, received: [] }
    - { does: hangs, url: hangs, received: [] }
    - { does: leads to another server, url: another server, received: [GetServerInfo] }
  steps:
    - follower:
      as: follower
    - leaderUrl: $url
    - connect: { client: app, url: $follower.url, tries: 1, timeoutMs: 10000 }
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
