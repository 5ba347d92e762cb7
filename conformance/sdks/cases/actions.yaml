# What people do with a job, in every state.
- name: "{verb} of a job that is {is}: {then}"
  each:
    - { verb: cancel, is: pending, then: cancelled }
    - { verb: cancel, is: active, then: cancelled }
    - { verb: cancel, is: scheduled, then: cancelled }
    - { verb: cancel, is: retrying, then: cancelled }
    - { verb: hold, is: pending, then: held }
    - { verb: hold, is: active, then: held }
    - { verb: hold, is: scheduled, then: held }
    - { verb: hold, is: retrying, then: held }
    - { verb: approve, is: held, then: pending }
    - { verb: reject, is: held, then: dead }
    - { verb: retry, is: completed, then: pending }
    - { verb: retry, is: dead, then: pending }
    - { verb: retry, is: cancelled, then: pending }
    - { verb: retry, is: scheduled, then: pending }
    - { verb: retry, is: retrying, then: pending }
  steps:
    - make: { queue: =q, is: $is }
      as: job
    - do: { verb: $verb, id: $job.id }
    - job: { id: $job.id }
      gives: { state: $then, queue: =q }

- name: "{verb} of a job that is {is} is refused and changes nothing"
  each:
    - { verb: cancel, is: held }
    - { verb: cancel, is: completed }
    - { verb: cancel, is: dead }
    - { verb: cancel, is: cancelled }
    - { verb: hold, is: held }
    - { verb: hold, is: completed }
    - { verb: hold, is: dead }
    - { verb: hold, is: cancelled }
    - { verb: approve, is: pending }
    - { verb: approve, is: active }
    - { verb: approve, is: scheduled }
    - { verb: approve, is: retrying }
    - { verb: approve, is: completed }
    - { verb: approve, is: dead }
    - { verb: approve, is: cancelled }
    - { verb: reject, is: pending }
    - { verb: reject, is: active }
    - { verb: reject, is: scheduled }
    - { verb: reject, is: retrying }
    - { verb: reject, is: cancelled }
    - { verb: reject, is: completed }
    - { verb: reject, is: dead }
    - { verb: revise, is: pending }
    - { verb: revise, is: active }
    - { verb: retry, is: pending }
    - { verb: retry, is: active }
    - { verb: retry, is: held }
  steps:
    - make: { queue: =q, is: $is }
      as: job
    - do: { verb: $verb, id: $job.id }
      fails: WRONG_STATE
    - job: { id: $job.id }
      gives: { state: $is }

- name: "retry of a job that is {is} goes ahead only if ifState lists that state"
  each:
    - { is: active }
    - { is: scheduled }
    - { is: completed }
    - { is: cancelled }
  steps:
    - make: { queue: =q, is: $is }
      as: job
    - retry: { id: $job.id, ifState: [dead, retrying] }
      fails: WRONG_STATE
    - { job: { id: $job.id }, gives: { state: $is } }
    - retry: { id: $job.id, ifState: [dead, $is] }
    - { job: { id: $job.id }, gives: { state: pending } }

- name: "{verb} goes ahead only if ifState lists the job's state"
  each: [{ verb: cancel }, { verb: hold }, { verb: delete }]
  steps:
    - { make: { queue: =q, is: scheduled }, as: job }
    - { do: { verb: $verb, id: $job.id, ifState: [pending] }, fails: WRONG_STATE }
    - do: { verb: $verb, id: $job.id, ifState: [pending, scheduled] }

- name: "{verb} of a job that never existed is refused"
  each:
    - { verb: cancel }
    - { verb: hold }
    - { verb: approve }
    - { verb: reject }
    - { verb: revise }
    - { verb: retry }
    - { verb: delete }
    - { verb: job }
    - { verb: explain }
  steps:
    - do: { verb: $verb, id: job_18000000000000000000000001 }
      fails: NOT_FOUND

- name: "a job that is {is} can be deleted"
  each: [{ is: pending }, { is: active }, { is: held }, { is: scheduled }, { is: retrying }, { is: completed }, { is: dead }, { is: cancelled }]
  steps:
    - make: { queue: =q, is: $is }
      as: job
    - delete: { id: $job.id }
    - job: { id: $job.id }
      fails: NOT_FOUND

- name: "a job that is {is} moves to another queue and keeps its state"
  each: [{ is: pending }, { is: active }, { is: held }, { is: scheduled }, { is: retrying }, { is: completed }, { is: dead }]
  steps:
    - make: { queue: =q, is: $is }
      as: job
    - move: { id: $job.id, queue: =other }
    - job: { id: $job.id }
      gives: { state: $is, queue: =other }

- name: cancelling an active job says so, and its worker learns it
  steps:
    - make: { queue: =q, is: active }
      as: job
    - cancel: { id: $job.id }
      gives: { status: cancelling }
    - heartbeat: { jobs: { $job.id: { fence: $job.fence } } }
      gives: { jobs: { $job.id: { status: cancel } } }
    - ack: { id: $job.id, fence: $job.fence }
      fails: WRONG_STATE|STALE_FENCE

- name: cancelling a pending job says that it is done
  steps:
    - make: { queue: =q, is: pending }
      as: job
    - cancel: { id: $job.id }
      gives: { status: cancelled }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }

- name: a finished job that runs again has all its attempts and keeps its errors
  steps:
    - make: { queue: =q, is: dead }
      as: job
    - retry: { id: $job.id }
    - job: { id: $job.id }
      gives: { state: pending, attempt: 0, errors: [{ attempt: 1, error: "no" }] }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ id: $job.id, attempt: 1 }] }

- name: a rejected job tells why
  steps:
    - make: { queue: =q, is: held }
      as: job
    - reject: { id: $job.id, note: too expensive }
    - job: { id: $job.id }
      gives: { state: dead, revisionNote: too expensive }

- name: a revised job has its new payload and the note for its worker
  steps:
    - make: { queue: =q, is: held, payload: { to: ada } }
      as: job
    - revise: { id: $job.id, payload: { to: bob }, note: another person }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ payload: { to: bob }, revisionNote: another person }] }

- name: a moved job is fetched from its new queue only
  steps:
    - make: { queue: =q, is: pending }
      as: job
    - move: { id: $job.id, queue: =other }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }
    - fetch: { queues: [=other], waitMs: 0 }
      gives: { jobs: [{ id: $job.id }] }
