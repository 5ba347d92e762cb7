# The administrative calls that the SDKs generate. The tests of the server cover the rules behind them.
- name: the status says that the cluster is healthy
  tags: [sdk]
  steps:
    - enqueue: { queue: =q, payload: 1 }
    - status:
      gives: { status: healthy, state: "/Leader|Follower/", nodeId: $any, leaderId: $any, appliedIndex: $any, liveJobs: $any, nodes: { 0: { id: $any, voter: true } } }
      eventually: true # The status is one node's own, and a follower may not have applied the job yet.
    - { serverInfo: {}, gives: { serverVersion: /^\d/, payloadBytesMax: $any, features: { 0: flow } } }
- name: a queue shows its settings, and hands out no job while it drains
  tags: [sdk]
  steps:
    - enqueue: { queue: =q, payload: 1 }
    - setConcurrency: { queue: =q, max: 4 }
    - setDepthLimit: { queue: =q, max: 7 }
    - setThrottle: { queue: =q, rate: 10, windowMs: 1000 }
    - drainQueue: { queue: =q }
    - { queue: { queue: =q }, gives: { paused: true, pending: 1, maxConcurrency: 4, maxDepth: 7, rateLimit: 10, rateWindowMs: 1000 } }
    - { fetch: { queues: [=q], waitMs: 0 }, gives: { jobs: [] } }
    - resumeQueue: { queue: =q }
    - { fetch: { queues: [=q] }, gives: { jobs: [{ payload: 1 }] } }
- name: a dead job is requeued with its used attempt, and gets another priority
  tags: [sdk]
  steps:
    - { make: { queue: =q, is: dead }, as: job }
    - requeue: { id: $job.id }
    - setPriority: { id: $job.id, priority: high }
    - { job: { id: $job.id }, gives: { state: pending, attempt: 1, priority: high } }
- name: a job's dependencies are listed, and a deleted one blocks it for good
  tags: [sdk]
  steps:
    - { make: { queue: =a, is: completed }, as: a }
    - { make: { queue: =b, is: pending }, as: b }
    - { enqueue: { queue: =q, payload: 1, options: { dependsOn: [$b.id, $a.id, $b.id] } }, as: job }
    - { batches.dependencies: { id: $b.id }, gives: { dependents: [$job.id] } }
    - batches.dependencies: { id: $job.id }
      gives: { waiting: 1, dependsOn: [{ jobId: $b.id, state: pending, met: false, reason: "${b.id} is pending" }, { jobId: $a.id, met: true }] }
    - delete: { id: $b.id }
    - { batches.dependencies: { id: $job.id }, gives: { dependsOn: { 0: { state: missing, met: false } } } }
    - { fetch: { queues: [=q], waitMs: 0 }, gives: { jobs: [] } }
- name: a job's children are counted, and listed newest first in pages
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - { make: { queue: =a, is: completed, options: &child { parentId: $job.id } }, as: a }
    - { make: { queue: =a, is: cancelled, options: *child }, as: b }
    - { make: { queue: =a, is: pending, options: *child }, as: c }
    - batches.children: { id: $job.id, limit: 2 }
      as: page
      gives: { total: 3, pending: 1, succeeded: 1, cancelled: 1, jobs: [{ id: $c.id, parentId: $job.id }, { id: $b.id, state: cancelled }] }
      eventually: true
    - { batches.children: { id: $job.id, cursor: $page.cursor }, gives: { jobs: [{ id: $a.id }], cursor: null } }
- name: a webhook keeps the settings that a change leaves out
  tags: [sdk]
  steps:
    - webhooks.set: { url: "https://example.com/a", events: [dead], generateSecret: true, enabled: false, retryLimit: 7 }
      as: hook
      gives: { secret: /^whsec_/ }
    - { webhooks.set: { url: "https://example.com/b", id: $hook.id }, gives: { id: $hook.id, secret: null } }
    - { webhooks.list: {}, gives: { webhooks: [{ url: "https://example.com/b", events: [dead], hasSecret: true, retryLimit: 7 }] } }
    - { webhooks.deliveries: { id: $hook.id }, gives: { deliveries: [] } }
    - { webhooks.redeliver: { id: $hook.id }, gives: { redelivered: 0 } }
    - webhooks.delete: { id: $hook.id }
    - { webhooks.test: { id: $hook.id }, fails: NOT_FOUND }
- name: a schedule shows its settings until it is deleted
  tags: [sdk]
  steps:
    - schedules.put: { name: =s, cron: "30 2 * * *", queue: =q, payload: 1, timezone: Europe/Madrid, overlap: buffer_one, paused: true, options: { maxAttempts: 2 } }
    - { schedules.get: { name: =s }, gives: { queue: =q, timezone: Europe/Madrid, overlap: buffer_one, catchUp: last, paused: true, runs: 0 } }
    - { schedules.nextRuns: { name: =s, count: 2 }, gives: { runs: [$any, $any] } }
    - { schedules.run: { name: =s }, as: run }
    - { job: { id: $run.jobId }, gives: { queue: =q, payload: 1, maxAttempts: 2 } }
    - { schedules.list: {}, gives: { schedules: [{ name: =s, cron: "30 2 * * *", payload: 1 }] } }
    - schedules.delete: { name: =s }
    - { schedules.get: { name: =s }, fails: NOT_FOUND }

- name: a key has its scope and its roles until it is revoked, and the audit log shows what it did
  tags: [sdk]
  steps:
    - { access.createKey: { name: =k, role: worker, queueScope: =q.* }, as: key }
    - connect: { client: app, apiKey: $key.key, tries: 1 }
    - { access.whoAmI: { client: app }, gives: { principal: =k }, eventually: true }
    - { enqueue: { client: app, queue: =q.in, payload: 1 }, as: job }
    - { enqueue: { client: app, queue: =other, payload: 1 }, fails: FORBIDDEN }
    # Roles belong to the whole server, so they need the runner's key, which is in the namespace `default`.
    - connect: { client: root, apiKey: conformance-runner }
    - access.setRole: { client: root, name: =r, permissions: [{ resource: jobs, actions: [cancel] }] }
    - access.assignRole: { keyHash: $key.keyHash, role: =r }
    - { access.keyRoles: { keyHash: $key.keyHash }, gives: { roles: [=r] } }
    - { access.roles: { client: root }, gives: { roles: [{ name: =r, permissions: [{ resource: jobs, actions: [cancel] }] }] } }
    - { cancel: { client: app, id: $job.id }, eventually: true }
    - access.unassignRole: { keyHash: $key.keyHash, role: =r }
    - access.deleteRole: { client: root, name: =r }
    - access.revokeKey: { keyHash: $key.keyHash }
    - { job: { client: app, id: $job.id }, fails: UNAUTHENTICATED, eventually: true }
    # The audit log is in shard 0, whose virtual clock does not move with that of the case's shard.
    - access.auditLog: { principal: =k, method: POST, limit: 1 }
      gives: { total: 1, entries: [{ path: /corvo.v1.JobService/CancelJob, role: worker, subject: $job.id, statusCode: 200, at: $any }] }
    - { access.auditLog: { principal: =k, method: DELETE }, gives: { total: 0 } }

- name: a search finds jobs by the words of their payloads, newest first
  tags: [sdk]
  steps:
    - { enqueueMany: { jobs: [{ queue: =q, payload: =bird owl }, { queue: =q, payload: =bird crow }] }, as: many }
    - search.fulltext: { text: owl =bird }
      gives: { results: [{ id: $many.jobs.0.id, queue: =q, state: pending, payload: =bird owl, createdAt: $now }] }
      eventually: true
    - { search.fulltext: { text: =bird, limit: 1 }, gives: { results: [{ id: $many.jobs.1.id }] } }

- name: "{verb} of something that does not exist names the field {field}"
  tags: [sdk]
  each: [{ verb: batches.get, field: batch_id }, { verb: batches.seal, field: batch_id }, { verb: batches.chain, field: chain_id }, { verb: batches.dependencies, field: job_id }]
  steps:
    - { do: { verb: $verb, id: nope }, fails: { reason: NOT_FOUND, field: $field } }
