# Batches, chains, dependencies, atomic steps.
- name: "the callback of a batch comes when its last job is {last}"
  each: [{ last: completed, verb: ack, succeeded: 2, failed: 0 }, { last: dead, verb: fail, succeeded: 1, failed: 1 }]
  steps:
    - enqueueBatch:
        jobs: [{ queue: =q, payload: 1 }, { queue: =q, payload: 2, options: { maxAttempts: 1 } }]
        callback: { queue: =after, payload: { album: 7 } }
      as: batch
    - fetch: { queues: [=q], count: 2, waitMs: 0 }
      as: got
    - ack: { id: $got.jobs.0.id, fence: $got.jobs.0.fence }
    - fetch: { queues: [=after], waitMs: 0 }
      gives: { jobs: [] }
    - do: { verb: $verb, id: $got.jobs.1.id, fence: $got.jobs.1.fence, error: no }
    - fetch: { queues: [=after], count: 9, waitMs: 0 }
      gives: { jobs: [{ payload: { album: 7 } }] }
      as: after
    - batches.get: { batchId: $batch.batchId }
      gives: { state: completed, total: 2, pending: 0, succeeded: $succeeded, failed: $failed, callbackJobId: $after.jobs.0.id }

- name: an open batch waits for its seal
  steps:
    - batches.create: { callback: { queue: =after, payload: 3 } }
      as: open
    - enqueue: { queue: =q, payload: 1, options: { batchId: $open.batchId } }
    - fetch: { queues: [=q], waitMs: 0 }
      as: got
    - ack: { id: $got.jobs.0.id, fence: $got.jobs.0.fence }
    - fetch: { queues: [=after], waitMs: 0 }
      gives: { jobs: [] }
    - batches.seal: { batchId: $open.batchId }
    - fetch: { queues: [=after], waitMs: 0 }
      gives: { jobs: [{ payload: 3 }] }

- name: a sealed batch takes no more jobs
  steps:
    - batches.create: {}
      as: open
    - batches.seal: { batchId: $open.batchId }
    - enqueue: { queue: =q, payload: 1, options: { batchId: $open.batchId } }
      fails: WRONG_STATE

# Only clients of Corvo 0.3 create chains, but a worker of any SDK may get their jobs.
- name: a step of a chain finds the result of the one before, and can end the chain
  steps:
    - rest: { path: enqueue, body: { queue: =a, payload: 1, chain: { steps: [{ queue: =a }, { queue: =b }, { queue: =c }], on_exit: { queue: =exit } } } }
    - fetch: { queues: [=a], waitMs: 0 }
      as: a
    - ack: { id: $a.jobs.0.id, fence: $a.jobs.0.fence, result: { rows: 5 } }
    - fetch: { queues: [=b], waitMs: 0 }
      as: b
      gives: { jobs: [{ payload: { previous_job_id: $a.jobs.0.id, previous_result: { rows: 5 } } }] }
    - job: { id: $b.jobs.0.id }
      as: step
      gives: { chainStep: 1, chainId: $any }
    - ack: { id: $b.jobs.0.id, fence: $b.jobs.0.fence, exitChain: true }
    - { batches.chain: { id: $step.chainId }, gives: { state: exited, steps: { 1: { jobId: $step.id } } } }
    - fetch: { queues: [=c], waitMs: 0 }
      gives: { jobs: [] }
    - fetch: { queues: [=exit], waitMs: 0 }
      gives: { jobs: [{}] }

- name: a dependency that was deleted is rejected, unless the job counts it as completed
  steps:
    - make: { queue: =first, is: completed }
      as: first
    - delete: { id: $first.id }
    - enqueue: { queue: =q, payload: 1, options: { dependsOn: [$first.id] } }
      fails: { reason: NOT_FOUND, field: "depends_on[0]" }
    - enqueue: { queue: =q, payload: 2, options: { dependsOn: [$first.id], ignoreMissingDependencies: true } }
    - fetch: { queues: [=q], count: 9, waitMs: 0 }
      gives: { jobs: [{ payload: 2 }] }

- name: a commit completes its job and adds others at once
  steps:
    - make: { queue: =q, is: active }
      as: job
    - commit: { id: $job.id, fence: $job.fence, result: { pages: 2 }, jobs: [{ queue: =pages, payload: 1 }, { queue: =pages, payload: 2 }] }
      gives: { state: completed, jobIds: [$any, $any] }
    - job: { id: $job.id }
      gives: { state: completed, result: { pages: 2 } }
    - fetch: { queues: [=pages], count: 9, waitMs: 0 }
      as: pages
      gives: { jobs: [{ payload: 1 }, { payload: 2 }] }
    - job: { id: $pages.jobs.0.id }
      gives: { parentId: $job.id }

- name: a commit with one wrong job does nothing
  steps:
    - make: { queue: =q, is: active }
      as: job
    - commit: { id: $job.id, fence: $job.fence, jobs: [{ queue: =pages, payload: 1 }, { queue: =pages, payload: 2, options: { uniqueKey: $long:256 } }] }
      fails: TOO_LARGE|INVALID_ARGUMENT
    - job: { id: $job.id }
      gives: { state: active }
    - fetch: { queues: [=pages], waitMs: 0 }
      gives: { jobs: [] }

- name: a commit can keep its job
  steps:
    - make: { queue: =q, is: active }
      as: job
    - commit: { id: $job.id, fence: $job.fence, keep: true, checkpoint: { page: 2 }, jobs: [{ queue: =pages, payload: 1 }] }
      gives: { state: active }
    - job: { id: $job.id }
      gives: { state: active, checkpoint: { page: 2 } }

- name: a commit with a request id adds its jobs once
  steps:
    - make: { queue: =q, is: active }
      as: job
    - commit: { id: $job.id, fence: $job.fence, requestId: =r, jobs: [{ queue: =pages, payload: 1 }] }
      as: one
    - commit: { id: $job.id, fence: $job.fence, requestId: =r, jobs: [{ queue: =pages, payload: 1 }] }
      gives: { jobIds: [$one.jobIds.0] }
    - fetch: { queues: [=pages], count: 9, waitMs: 0 }
      gives: { jobs: [{}] }
