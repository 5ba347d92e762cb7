# Short calls that are made at the same time share a frame, but each behaves as it does alone. The first calls of a burst
# may go alone, and the delay of the network keeps those open until the others have arrived.

- name: "reads share a frame with a key of the role {role}"
  tags: [sdk]
  each: [{ role: readonly }, { role: worker }, { role: app }, { role: operator }, { role: admin }]
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: waiting }
    - { make: { queue: =other, is: completed }, as: done }
    - { key: { role: $role }, as: key }
    - connect: { client: app, apiKey: $key }
    - net: { delayMs: 100 }
    - count:
    - jobEach: { client: app, jobs: [{ $times: 20, id: $waiting.id }, { $times: 20, id: $done.id }] }
      gives: { outcomes: [{ $times: 20, id: $waiting.id, payload: 1 }, { $times: 20, id: $done.id, result: 1 }] }
    - { counted: {}, gives: { callFrames: 1..20, reads: 40 } }

- name: reads in a frame hide a job's data from a key of the role on-call
  tags: [sdk]
  steps:
    - { make: { queue: =q, is: completed }, as: done }
    - { key: { role: on-call }, as: key }
    - connect: { client: app, apiKey: $key }
    - net: { delayMs: 100 }
    - count:
    - jobEach: { client: app, jobs: [{ $times: 20, id: $done.id }] }
      gives: { outcomes: [{ $times: 20, id: $done.id, state: completed, result: null }] }
    - { counted: {}, gives: { callFrames: 1..10, reads: 20 } }

- name: a read in a frame sees every earlier write of its caller
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - net: { delayMs: 100 }
    - { jobEach: { jobs: [{ $times: 20, id: $job.id }] }, gives: { outcomes: [{ $times: 20, state: pending }] } }
    - hold: { id: $job.id }
    - count:
    - { jobEach: { jobs: [{ $times: 20, id: $job.id }] }, gives: { outcomes: [{ $times: 20, state: held }] } }
    - { counted: {}, gives: { callFrames: 1..10 } }

- name: a read does not join a frame that the server has already answered
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - job: { id: $job.id }
    - net: { delayMs: 1000 }
    - count:
    - begin: { verb: jobEach, jobs: [{ $times: 20, id: $job.id }] }
    - { counted: {}, gives: { reads: 20 }, eventually: true }
    # This write overtakes the response, which is still in the network.
    - rest: { path: "jobs/${job.id}/cancel", body: {} }
    - { jobEach: { jobs: [{ $times: 20, id: $job.id }] }, gives: { outcomes: [{ $times: 20, state: cancelled }] } }
    - answer:

- name: a read in a frame sees every earlier write of its caller across a change of the leader
  tags: [sdk]
  steps:
    - { follower: {}, as: follower }
    - connect: { client: app, url: $follower.url, followLeader: false }
    - { enqueue: { client: app, queue: =q, payload: 1 }, as: job }
    - { jobEach: { client: app, jobs: [{ $times: 20, id: $job.id }] }, gives: { outcomes: [{ $times: 20, state: pending }] } }
    - cancel: { client: app, id: $job.id }
    - killLeader:
    - net: { delayMs: 100 }
    - count:
    - { jobEach: { client: app, jobs: [{ $times: 40, id: $job.id }] }, gives: { outcomes: [{ $times: 40, state: cancelled }] } }
    - { counted: {}, gives: { reads: 40..200 } }
    - retry: { client: app, id: $job.id }
    - { jobEach: { client: app, jobs: [{ $times: 20, id: $job.id }] }, gives: { outcomes: [{ $times: 20, state: pending }] } }

- name: a job that is missing or out of the key's scope fails only its own caller
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - { enqueue: { queue: =other, payload: 2 }, as: hidden }
    - { key: { role: worker, queues: =q }, as: key }
    - connect: { client: app, apiKey: $key, tries: 1 }
    - net: { delayMs: 100 }
    - count:
    - jobEach:
        client: app
        jobs:
          - { $times: 20, id: $job.id }
          - { id: job_18000000000000000000000001 }
          - { id: $hidden.id }
          - { id: "not an ID" }
          - { $times: 20, id: $job.id }
      gives:
        outcomes:
          - { $times: 20, payload: 1 }
          - { $times: 3, id: null, error: { reason: NOT_FOUND, code: not_found, field: job_id } }
          - { $times: 20, payload: 1 }
    - { counted: {}, gives: { callFrames: 1..20, reads: 43 } }

- name: jobs that do not fit into one response all reach their callers
  tags: [sdk]
  steps:
    - { enqueueMany: { jobs: [{ $times: 12, queue: =q, payload: $long:250000 }] }, as: many }
    - net: { delayMs: 100 }
    - count:
    - { jobEach: { jobs: $many.jobs }, gives: { outcomes: [{ $times: 12, payload: $any }] } }
    - { counted: {}, gives: { callFrames: 1..12, reads: 12 } }

- name: "a reader that {what} does not disturb the others"
  tags: [sdk]
  each:
    - { what: runs out of time, timeoutMs: 100, abortMs: 60000, reason: TIMEOUT }
    - { what: aborts, timeoutMs: 60000, abortMs: 100, reason: ABORTED }
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - net: { delayMs: 500 }
    # The caller that sends the request for the others gives up.
    - jobEach: { jobs: [{ $times: 5, id: $job.id, requestTimeoutMs: $timeoutMs, abortAfterMs: $abortMs }, { $times: 5, id: $job.id }] }
      gives: { outcomes: [{ $times: 5, error: { reason: $reason } }, { $times: 5, payload: 1 }] }
    # A caller that has joined gives up.
    - jobEach: { jobs: [{ $times: 5, id: $job.id }, { id: $job.id, requestTimeoutMs: $timeoutMs, abortAfterMs: $abortMs }] }
      gives: { outcomes: [{ $times: 5, payload: 1 }, { error: { reason: $reason } }] }

- name: "cancellations in a frame {do} with a key of the role {role}"
  tags: [sdk]
  each:
    - { role: readonly, do: are denied, status: null, error: &denied { reason: FORBIDDEN, outcomeUnknown: false }, left: 20 }
    - { role: worker, do: are denied, status: null, error: *denied, left: 20 }
    - { role: app, do: succeed, status: cancelled, error: null, left: 0 }
    - { role: on-call, do: succeed, status: cancelled, error: null, left: 0 }
    - { role: operator, do: succeed, status: cancelled, error: null, left: 0 }
    - { role: admin, do: succeed, status: cancelled, error: null, left: 0 }
  steps:
    - &many { enqueueMany: { jobs: [{ $times: 20, queue: =q, payload: 1 }] }, as: many }
    - { key: { role: $role }, as: key }
    - connect: { client: app, apiKey: $key, tries: 1 }
    - net: { delayMs: 100 }
    - count:
    - { cancelEach: { client: app, jobs: $many.jobs }, gives: { outcomes: [{ $times: 20, status: $status, error: $error }] } }
    - { counted: {}, gives: { callFrames: 1..12 } }
    - { queue: { queue: =q }, gives: { pending: $left } }

- name: a cancellation that fails does not disturb the others in its frame
  tags: [sdk]
  steps:
    - { make: { queue: =q, is: completed }, as: done }
    - { enqueueMany: { jobs: [{ $times: 5, queue: =q, payload: 1 }] }, as: five }
    - connect: { client: app, tries: 1 }
    - net: { delayMs: 100 }
    - count:
    - cancelEach:
        client: app
        jobs: [$five.jobs.0, $five.jobs.1, $five.jobs.2, { id: $done.id }, { id: job_18000000000000000000000001 }, $five.jobs.3, $five.jobs.4]
      gives:
        outcomes:
          - { $times: 3, status: cancelled }
          - { error: { reason: WRONG_STATE, outcomeUnknown: false } }
          - { error: { reason: NOT_FOUND, code: not_found } }
          - { $times: 2, status: cancelled }
    - { counted: {}, gives: { callFrames: 1..7 } }

# The slow reads wait for a log index that the server does not reach.
- name: a read in a frame does not wait for a slow one
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - net: { delayMs: 100 }
    - count:
    - jobEach:
        jobs:
          - { $times: 3, id: $job.id, minIndex: 99000, requestTimeoutMs: 3000 }
          - { $times: 10, id: $job.id, requestTimeoutMs: 2500 }
      gives: { outcomes: [{ $times: 3, error: { reason: TIMEOUT } }, { $times: 10, payload: 1 }] }
    - { counted: {}, gives: { callFrames: 1..13 } }

- name: each cancellation succeeds when the response to its frame is lost
  tags: [sdk]
  steps:
    - *many
    - net: { halfOpen: true }
    - begin: { verb: cancelEach, jobs: $many.jobs }
    - { rest: { path: "jobs/${many.jobs.19.id}" }, gives: { json: { state: cancelled } }, eventually: true }
    - net: {}
    - { answer: {}, gives: { outcomes: [{ $times: 20, status: cancelled }] } }

- name: cancellations in a frame succeed across a change of the leader
  tags: [sdk]
  steps:
    - *many
    - { follower: {}, as: follower }
    - connect: { client: app, url: $follower.url, followLeader: false }
    - { enqueue: { queue: =other, payload: 1 }, as: job }
    # These open a stream of frames through the follower.
    - &warm { cancelEach: { client: app, jobs: [{ $times: 5, id: job_18000000000000000000000001 }] } }
    - *warm
    - killLeader:
    - { cancelEach: { client: app, jobs: $many.jobs }, gives: { outcomes: [{ $times: 20, status: cancelled }] } }
    - { jobEach: { client: app, jobs: $many.jobs }, gives: { outcomes: [{ $times: 20, state: cancelled }] } }

- name: a single call travels on a stream, and gets its own error once its key is disabled
  tags: [sdk, streams]
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - { key: { role: app, queues: =q }, as: key }
    - connect: { client: app, apiKey: $key, tries: 1 }
    - { route: { verb: job, client: app, id: $job.id }, gives: { callFrames: 1, reads: 1 }, eventually: true }
    - &change { cancelEach: { client: app, jobs: [{ id: job_18000000000000000000000001 }] } }
    - *change
    - { route: { verb: cancelEach, client: app, jobs: [{ id: job_18000000000000000000000001 }] }, gives: { callFrames: 1 }, eventually: true }
    - key: { role: app, queues: =q, is: disabled }
    - cancelEach: { client: app, jobs: [{ id: $job.id }] }
      gives: { outcomes: [{ error: { code: unauthenticated, outcomeUnknown: false } }] }
