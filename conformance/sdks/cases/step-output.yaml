# What readers see of a workflow's output. `steps.yaml` says how to read these cases.
- name: a replay writes nothing twice
  steps:
    - deploy:
        =q:
          - { log: before }
          - { step: a, program: [{ log: inside }, { data: { n: 1 } }] }
          - { write: between }
          - { waitFor: go }
          - { log: after }
    - &enqueue { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - reaches: waiting
    - output: { id: $job.id, follow: false }
      gives:
        entries:
          - { kind: log, level: warn, text: before, step: null }
          - { kind: log, level: warn, text: inside, step: a }
          - { kind: data, data: { n: 1 }, step: a, reset: true }
          - { kind: text, text: between, step: null, reset: true }
      eventually: true
    - signalJob: { id: $job.id, name: go, value: 1 }
    - output: { id: $job.id, after: 4 }
      gives: { entries: [{ seq: 5, kind: log, text: after }, { seq: 6, kind: end, state: completed }] }

- name: each attempt of a step replaces the step's text, and a question appears in the output
  steps:
    - deploy:
        =q:
          - { all: write, branches: { a: [{ step: draft, program: [{ write: On crows }, { failFirst: 1 }] }] } }
          - { approval: review, question: Publish? }
    - *enqueue
    - { reaches: held, as: seen }
    - output: { id: $job.id, follow: false }
      gives:
        entries:
          - { kind: text, step: write/a/draft, text: On crows, reset: true }
          - { kind: text, step: write/a/draft, text: On crows, reset: true }
          - { kind: question, step: review, text: Publish?, holdId: $seen.holds.0.id }

- name: each attempt of a job without steps replaces the job's text
  steps:
    - deploy: { =q: [{ log: begins }, { write: On crows }, { throw: failed }] }
    - { enqueue: { queue: =q, payload: 1, options: { backoff: none, maxAttempts: 2 } }, as: job }
    - reaches: dead
    - output: { id: $job.id, follow: false }
      gives:
        entries:
          - { kind: log, reset: false }
          - { kind: text, text: On crows, reset: true }
          - { kind: log, reset: false }
          - { kind: text, text: On crows, reset: true }
          - { kind: end }

- name: a token reads the output of one job until it expires
  tags: [sdk]
  steps:
    - { leaderApi: {}, as: api }
    - { make: { queue: =q, is: completed }, as: job }
    - { make: { queue: =q, is: completed }, as: other }
    - { createJobToken: { id: $job.id, ttlMs: 600000 }, as: long }
    - { get: "${api}/jobs/${job.id}/output?follow=false&token=${long.token}", gives: { status: 200 } }
    - { get: "${api}/jobs/${other.id}/output?follow=false&token=${long.token}", gives: { status: 403 } }
    - { createJobToken: { id: $job.id, ttlMs: 1000 }, as: short }
    - advance: 1001
    - { get: "${api}/jobs/${job.id}/output?follow=false&token=${short.token}", gives: { status: 401 } }

- name: a browser gets each entry once, although the worker is killed
  steps:
    - *enqueue
    - &token { createJobToken: { id: $job.id }, as: token }
    - &browse { browse: { id: $job.id, token: $token.token } }
    - process:
    - connect:
    - &writeAb
      work:
        worker: =doomed
        options: { leaseSeconds: 30 }
        handlers: [{ queue: =q, program: [{ step: draft, program: [{ write: ab }, { wait: forever }] }] }]
    - &showsAb { page: {}, gives: { text: ab }, eventually: true }
    - signal: SIGKILL
    - exited:
    - noFetchWaits:
    - advance: 60000
    - &writeAbc { work: { worker: =w, handlers: [{ queue: =q, program: [{ step: draft, program: [{ write: abc }] }] }] } }
    - &showsAbc { page: {}, gives: { text: abc, seqs: [1, 2, 3], state: completed }, eventually: true }

- name: a browser gets each entry once, although the worker and the leader are killed
  steps:
    - *enqueue
    - *token
    - *browse
    - process:
    - connect:
    - *writeAb
    - *showsAb
    - signal: SIGKILL
    - exited:
    - noFetchWaits:
    - advance: 60000
    - killLeader:
    - *writeAbc
    - *showsAbc
