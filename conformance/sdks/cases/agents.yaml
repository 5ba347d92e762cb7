# Agent jobs, policies and budgets.
- name: an agent job goes on with its checkpoint, at the end of its queue
  steps:
    - enqueue: { queue: =q, payload: { goal: g }, options: { agent: {} } }
      as: job
    - enqueue: { queue: =q, payload: other }
    - fetch: { queues: [=q], waitMs: 0 }
      as: one
      gives: { jobs: [{ id: $job.id, agent: { iteration: 1 } }] }
    - ack: { id: $job.id, fence: $one.jobs.0.fence, agentStatus: continue, checkpoint: { notes: [a] }, usage: { costUsd: 0.25, model: m } }
      gives: { state: pending }
    - fetch: { queues: [=q], count: 2, waitMs: 0 }
      gives: { jobs: [{ payload: other }, { id: $job.id, checkpoint: { notes: [a] }, agent: { iteration: 2, totalCostUsd: 0.25 } }] }
    - agents.iterations: { id: $job.id }
      gives: { iterations: [{ iteration: 1, status: continue, costUsd: 0.25 }] }

- name: an agent job is replayed from an iteration, and its usage is billed
  tags: [sdk]
  steps:
    - { make: { queue: =q, is: active, options: { agent: {} } }, as: job }
    - ack: { id: $job.id, fence: $job.fence, agentStatus: continue, checkpoint: { page: 1 }, usage: { costUsd: 1, inputTokens: 7 } }
    - { agents.replay: { id: $job.id, iteration: 1 }, as: again }
    - { job: { id: $again.jobId }, gives: { state: pending, checkpoint: { page: 1 }, agent: { iteration: 1, totalCostUsd: 0 } } }
    - { budgets.billing: {}, gives: { summary: [{ namespace: $any, costUsd: $any, inputTokens: $any, count: $any }] } }

- name: a policy and a budget show their settings until they are deleted
  tags: [sdk]
  steps:
    - { agents.addPolicy: { name: =p, queue: =q, mode: all, tags: { risk: high }, minCostUsd: 1 }, as: policy }
    - { agents.policies: {}, gives: { policies: [{ id: $policy.id, name: =p, mode: all, tags: { risk: high }, minCostUsd: 1, minIteration: null }] } }
    - agents.deletePolicy: { id: $policy.id }
    - { agents.deletePolicy: { id: $policy.id }, fails: NOT_FOUND }
    - budgets.set: { queue: =q, dailyUsd: 5, onExceed: alert_only }
    - { budgets.list: {}, gives: { budgets: [{ scope: queue, target: =q, dailyUsd: 5, perJobUsd: null, onExceed: alert_only }] } }
    - budgets.delete: { queue: =q }
    - { budgets.list: {}, gives: { budgets: [] } }

- name: "an agent job is held after {max} iterations"
  each: [{ max: 1 }]
  steps:
    - enqueue: { queue: =q, payload: 1, options: { agent: { maxIterations: $max } } }
      as: job
    - fetch: { queues: [=q], waitMs: 0 }
      as: one
    - ack: { id: $job.id, fence: $one.jobs.0.fence, agentStatus: continue }
      gives: { state: held, holdReason: "/max_iterations exceeded \\(1\\)/" }
    - approve: { id: $job.id }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ id: $job.id }] }

- name: an agent job is held when it costs too much
  steps:
    - enqueue: { queue: =q, payload: 1, options: { agent: { maxCostUsd: 1 } } }
      as: job
    - fetch: { queues: [=q], waitMs: 0 }
      as: one
    - ack: { id: $job.id, fence: $one.jobs.0.fence, agentStatus: continue, usage: { costUsd: 1.5 } }
      gives: { state: held, holdReason: "/max_cost_usd exceeded/" }

- name: an agent job can ask for a person
  steps:
    - enqueue: { queue: =q, payload: 1, options: { agent: {} } }
      as: job
    - fetch: { queues: [=q], waitMs: 0 }
      as: one
    - ack: { id: $job.id, fence: $one.jobs.0.fence, agentStatus: hold, holdReason: send it? }
      gives: { state: held, holdReason: send it? }
    - job: { id: $job.id }
      gives: { state: held, holdReason: send it? }

- name: "the agent status {status} works for any job"
  each: [{ status: continue, state: pending }, { status: hold, state: held }]
  steps:
    - make: { queue: =q, is: active }
      as: job
    - ack: { id: $job.id, fence: $job.fence, agentStatus: $status }
      gives: { state: $state }
    - job: { id: $job.id }
      gives: { state: $state }

- name: a policy holds agent jobs of its queue that want to go on
  steps:
    - agents.addPolicy: { name: =p, queue: =q }
      as: policy
    - enqueue: { queue: =q, payload: 1, options: { agent: {} } }
      as: job
    - fetch: { queues: [=q], waitMs: 0 }
      as: one
    - ack: { id: $job.id, fence: $one.jobs.0.fence, agentStatus: continue }
      gives: { state: held, holdReason: "/^approval policy matched: /" }
    - agents.deletePolicy: { id: $policy.id }

- name: a budget with reject refuses an ack that costs too much
  steps:
    - budgets.set: { queue: =q, perJobUsd: 1, onExceed: reject }
    - make: { queue: =q, is: active }
      as: job
    - ack: { id: $job.id, fence: $job.fence, usage: { costUsd: 2 } }
      fails: BUDGET_EXCEEDED
    - job: { id: $job.id }
      gives: { state: active }
    - budgets.delete: { queue: =q }
    - ack: { id: $job.id, fence: $job.fence, usage: { costUsd: 2 } }
    - job: { id: $job.id }
      gives: { state: completed, costUsd: 2 }
