# Reads of jobs that are made at the same time share a request, but each behaves like a single read. The first reads of a
# burst may go alone, and the delay of the network keeps those open until the others have arrived.

- name: "reads share a request with a key of the role {role}"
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
    - { counted: {}, gives: { combinedReads: 1..20, singleReads: 0..15 } }

- name: a combined read sees every earlier write of its caller
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - net: { delayMs: 100 }
    - { jobEach: { jobs: [{ $times: 20, id: $job.id }] }, gives: { outcomes: [{ $times: 20, state: pending }] } }
    - hold: { id: $job.id }
    - count:
    - { jobEach: { jobs: [{ $times: 20, id: $job.id }] }, gives: { outcomes: [{ $times: 20, state: held }] } }
    - { counted: {}, gives: { combinedReads: 1..10 } }

- name: a read does not join a request that the server has already answered
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - job: { id: $job.id }
    - net: { delayMs: 1000 }
    - count:
    - begin: { verb: jobEach, jobs: [{ $times: 20, id: $job.id }] }
    - { counted: {}, gives: { combinedReads: 1..10 }, eventually: true }
    # This write overtakes the response, which is still in the network.
    - rest: { path: "jobs/${job.id}/cancel", body: {} }
    - { jobEach: { jobs: [{ $times: 20, id: $job.id }] }, gives: { outcomes: [{ $times: 20, state: cancelled }] } }
    - answer:

- name: a combined read sees every earlier write of its caller across a change of the leader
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
    - { counted: {}, gives: { combinedReads: 1..40, singleReads: 0..30 } }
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
    - { counted: {}, gives: { combinedReads: 1..20, singleReads: 3..18 } }

- name: jobs that do not fit into one response all reach their callers
  tags: [sdk]
  steps:
    - { enqueueMany: { jobs: [{ $times: 12, queue: =q, payload: $long:250000 }] }, as: many }
    - net: { delayMs: 100 }
    - count:
    - { jobEach: { jobs: $many.jobs }, gives: { outcomes: [{ $times: 12, payload: $any }] } }
    - { counted: {}, gives: { combinedReads: 1..6 } }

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
