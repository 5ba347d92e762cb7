# An SDK rejects a value or an option that the server would drop or replace.

- name: "a value that would be lost is rejected: {what}"
  tags: [sdk]
  each:
    - { what: a misspelled priority, options: { priority: hihg } }
    - { what: a misspelled backoff, options: { backoff: fixd } }
  steps:
    - enqueue: { queue: =q, payload: 1, options: $options }
      fails: INVALID_ARGUMENT
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }

- name: "a value that would be lost is rejected: the event type {type}"
  tags: [sdk]
  each: [{ type: complete }, { type: "*" }]
  steps:
    - enqueue: { queue: =q, payload: 1 }
    - subscribe: { types: [enqueued, $type], count: 1 }
      fails: INVALID_ARGUMENT
