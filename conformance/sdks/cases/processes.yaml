# Signals, and the end of the process in which an SDK runs. An exit status above 128 means that a signal ended it.

# The driver goes on reading requests after its worker has stopped, as a web server would.
- name: "after {signal} a worker drains, and then the signal ends the process around it"
  each: [{ signal: SIGTERM, status: 143 }, { signal: SIGINT, status: 130 }]
  steps:
    - process:
    - connect:
    - &work
      work: { worker: =w, options: { shutdownSignals: true, shutdownTimeoutMs: 600000 }, handlers: [{ queue: =q }] }
    - &enqueue
      enqueue: { queue: =q, payload: 1 }
      as: job
    - &started
      event: { event: started, worker: =w }
      as: run
    - signal: $signal
    - noFetchWaits:
    - pause: 200
    - begin: { verb: finish, run: $run.run, outcome: { return: 1 } }
    - exited:
      gives: { status: $status }
    - job: { id: $job.id }
      gives: { state: completed, attempt: 1 }

- name: "a program that only awaits its worker exits with 0 after SIGTERM, {where}"
  each: [{ where: as an ordinary process, pid1: false }, { where: as PID 1, pid1: true }]
  steps:
    - process: { pid1: $pid1 }
    - connect:
    - work: { worker: =w, options: { shutdownSignals: true, shutdownTimeoutMs: 20000 }, handlers: [{ queue: =q, echo: true }] }
    - call: { queue: =q, payload: { n: 1 } }
    - leave:
    - pause: 200
    - signal: SIGTERM
    - exited:
      gives: { status: 0 }

# Within a second, an SDK takes another signal for a copy of the first. The call before the pause waits until the process has seen that one.
- name: "a second signal ends a draining worker at once, {where}"
  each: [{ where: as an ordinary process, pid1: false }, { where: as PID 1, pid1: true }]
  steps:
    - process: { pid1: $pid1 }
    - connect:
    - *work
    - *enqueue
    - *started
    - signal: SIGTERM
    - job: { id: $job.id }
    - pause: 1500
    - job: { id: $job.id }
      gives: { state: active }
    - signal: SIGTERM
    - exited:
      gives: { status: $any }

# The pause lets an SDK open its stream. The limit is below the time after which a server or an SDK would close an idle connection.
- name: an idle client lets its process exit
  steps:
    - process:
    - connect:
    - *enqueue
    - pause: 500
    - *enqueue
    - job: { id: $job.id }
    - leave:
    - exited:
      gives: { status: 0 }
      withinMs: 15000

# Serverless platforms freeze a process between two requests.
- name: a client works after its process was frozen and its connections were closed
  steps:
    - process:
    - connect:
    - enqueue: { queue: =warm, payload: 0 }
    - pause: 500
    - enqueue: { queue: =warm, payload: 0 }
    - signal: SIGSTOP
    - net: { down: true }
    - net: {}
    - begin: { verb: enqueue, queue: =q, payload: 1 }
    - signal: SIGCONT
    - answer:
      as: job
    - fetch: { queues: [=q], count: 9 }
      gives: { jobs: [{ id: $job.id }] }
