# Codecs, whose formats CODECS.md describes. The vectors are fixed, so each SDK reads what the others write.
- name: "{what} gives the fixed vector, and the vector is read back"
  tags: [sdk]
  each:
    - what: encryption
      codec: &encryption { keyId: k1, keys: { k1: 1 } }
      stored: &encrypted { codecs: [{ name: encryption, key_id: k1 }], data: "f9QqsRLxJYQbCKgGuR1slTxSgBuCMP2wCaMGLVFJdIlkANSHAj2xNThu0MvAJw==" }
    - what: offloading
      codec: &offload { aboveBytes: 1 }
      stored: &offloaded { codecs: [{ name: offload }], data: "2bd72620eb25365ccdbc9d82fbf0a9e4a92502fcdf9e5ade97df82e1291fb286" }
    - what: encryption with offloading
      codec: { keyId: k1, keys: { k1: 1 }, aboveBytes: 1 }
      stored: { codecs: [{ name: encryption, key_id: k1 }, { name: offload }], data: "239297b52fba0663a7dbc4d0222e4a3cfabe2a8e15aa7e8e93fed3cc76d85f4f" }
  steps:
    - connect: { codec: $codec }
    - schedules.put: { name: codec-vector, cron: "@yearly", queue: =q, payload: "Grüße <s3cret>", paused: true }
    - { rest: { path: schedules/codec-vector }, gives: { json: { job: { payload: null, encoded_payload: $stored } } } }
    - rest: { path: enqueue, body: { queue: =q, encoded_payload: $stored } }
    - { fetch: { queues: [=q] }, gives: { jobs: [{ payload: "Grüße <s3cret>" }] } }

- name: "{what} fails the attempt with a clear error"
  tags: [sdk]
  each:
    - { what: a wrong key for encryption, codec: { keyId: k1, keys: { k1: 2 } }, stored: *encrypted, error: '/"k1".*key is wrong/' }
    - { what: a missing key for encryption, codec: { keyId: k2, keys: { k2: 2 } }, stored: *encrypted, error: '/no key "k1"/' }
    - what: a changed text after encryption
      codec: *encryption
      stored: { codecs: [{ name: encryption, key_id: k1 }], data: "f9QqsRLxJYQbCKgGuR1sATxSgBuCMP2wCaMGLVFJdIlkANSHAj2xNThu0MvAJw==" }
      error: '/"k1".*value was changed/'
    - { what: a store that is down, codec: *offload, stored: *offloaded, error: /store could not read the object 2bd72620/ }
    - { what: a path as an object's name, codec: *offload, stored: { codecs: [{ name: offload }], data: ../x }, error: /not a SHA-256/ }
    - { what: a missing codec, codec: *offload, stored: *encrypted, error: /does not have that codec/ }
  steps:
    - connect: { codec: $codec }
    - { rest: { path: enqueue, body: { queue: =q, encoded_payload: $stored, max_attempts: 1 } }, as: added }
    - deploy: { =q: [] }
    - rest: { path: "jobs/${added.json.job_id}" }
      gives: { json: { state: dead, encoded_payload: $stored, errors: [{ error: $error }] } }
      eventually: true
    - { job: { id: $added.json.job_id }, fails: { reason: CODEC_FAILED } }

- name: "{what} covers all values of a workflow, which another worker replays"
  tags: [sdk]
  each:
    - { what: encryption by a tag, codec: { keyTag: customer, keys: { acme: 1 } }, is: { codecs: [{ key_id: acme }] } }
    - { what: offloading, codec: *offload, is: { codecs: [{ name: offload }] } }
  steps:
    - connect: { codec: $codec }
    - &deploy
      deploy:
        =child: [{ return: child }]
        =q:
          - { step: read, program: [{ return: step }], undo: { queue: =undo, payload: undo } }
          - { call: child, queue: =child, payload: { pin: 1234 } }
          - { waitFor: one }
          - { waitFor: two }
    - { enqueue: { queue: =q, payload: text, options: { checkpoint: saved, tags: { customer: acme } } }, as: job }
    - signalJob: { id: $job.id, name: one, value: encoded }
    - { steps: { id: $job.id }, gives: { steps: [{ result: step }, { result: child }, { result: encoded }, {}] }, eventually: true }
    - reaches: waiting
    - *deploy
    - rest: { path: signals, body: { job_id: $job.id, name: two, value: plain } }
    - { reaches: completed, gives: { attempt: 1, payload: text, checkpoint: saved, result: [step, child, encoded, plain] } }
    - { acted: {}, gives: [read] }
    - { rest: { path: "jobs/${job.id}" }, gives: { json: { encoded_payload: $is, encoded_checkpoint: $is, encoded_result: $is } } }
    - rest: { path: "jobs/${job.id}/steps" }
      gives: { json: { steps: [{ encoded_result: $is }, { encoded_result: $is, fingerprint: "/^#/", fingerprint_fields: "/^#/" }, { encoded_result: $is }, { result: plain }] } }
      as: stored
    - { rest: { path: "jobs/${stored.json.steps.1.child_job_id}" }, gives: { json: { encoded_payload: $is } } }

- name: "the result of {what} is encoded again after a failure, and nothing runs twice"
  tags: [sdk]
  each:
    - { what: a step, program: [{ step: once, program: [{ return: long }] }], result: [long], acted: [once] }
    - { what: a handler, program: [{ return: long }], result: long, acted: [] }
  steps:
    - { enqueue: { queue: =q, payload: plain, options: { maxAttempts: 1 } }, as: job }
    - connect: { codec: { aboveBytes: 1, failedPuts: 2 } }
    - deploy: { =q: $program }
    - { reaches: completed, gives: { attempt: 1, errors: [], result: $result } }
    - { acted: {}, gives: $acted }
    - { rest: { path: "jobs/${job.id}" }, gives: { json: { result: null, encoded_result: $any } } }

- name: "the result of {what} without a key is not encoded for ever"
  tags: [sdk]
  each:
    - { what: a step of a job, program: [{ step: once, program: [{ return: long }] }], tags: { customer: gone }, state: parked, acted: [once] }
    - { what: a job, program: [{ return: long }], tags: { customer: gone }, state: dead, acted: [] }
    - { what: an untagged job, program: [{ return: long }], tags: { other: tag }, state: dead, acted: [] }
  steps:
    - { enqueue: { queue: =q, payload: plain, options: { maxAttempts: 1, tags: $tags } }, as: job }
    - connect: { codec: { keyTag: customer, keys: { acme: 1 } } }
    - deploy: { =q: $program }
    - { reaches: $state, gives: { errors: [{ error: /could not encode.*key/ }] } }
    - { acted: {}, gives: $acted }

- name: an undo job gets its payload and its step's result decoded
  tags: [sdk]
  steps:
    - connect: { codec: *offload }
    - deploy: { =q: [{ step: book, program: [{ return: booked }], undo: { queue: =cancel, payload: seat } }, { discard: { cause: full } }] }
    - enqueue: { queue: =q, payload: 1 }
    - { fetch: { queues: [=cancel] }, gives: { jobs: [{ payload: seat, undoing: { result: booked } }] } }

- name: lists, batches and the reports on a fetched job are encoded
  tags: [sdk]
  steps:
    - connect: { codec: { aboveBytes: 1, failedPuts: 1 } }
    - { enqueue: { queue: =q, payload: lost }, fails: { reason: CODEC_FAILED, message: /store could not write/ } }
    - { enqueueMany: { jobs: [{ queue: =many, payload: $long:17000000 }] }, as: many }
    - { rest: { path: "jobs/${many.jobs.0.id}" }, gives: { json: { encoded_payload: $any } } }
    - { enqueueBatch: { jobs: [{ queue: =q, payload: first }], callback: { queue: =done, payload: last } }, as: batch }
    - { fetch: { queues: [=q] }, gives: { jobs: [{ payload: first }] }, as: got }
    - heartbeat: { jobs: { $got.jobs.0.id: { checkpoint: { at: 1 } } } }
    - { rest: { path: "jobs/${got.jobs.0.id}" }, gives: { json: { encoded_checkpoint: $any } } }
    - { commit: { id: $got.jobs.0.id, result: done, jobs: [{ queue: =child, payload: child }] }, as: committed }
    - { rest: { path: "jobs/${got.jobs.0.id}" }, gives: { json: { encoded_payload: $any, encoded_result: $any } } }
    - { rest: { path: "jobs/${committed.jobIds.0}" }, gives: { json: { encoded_payload: $any } } }
    - { finished: { id: $got.jobs.0.id }, gives: { result: done } }
    - { fetch: { queues: [=done] }, gives: { jobs: [{ payload: last }] }, as: callback }
    - ack: { id: $callback.jobs.0.id, result: over }
    - { rest: { path: "jobs/${callback.jobs.0.id}" }, gives: { json: { encoded_payload: $any, encoded_result: $any } } }

- name: a request that is repeated with its ID is the same after encryption
  tags: [sdk]
  steps:
    - connect: { codec: *encryption }
    - { enqueue: &once { queue: =q, payload: 1, options: { requestId: =once } }, as: job }
    - { enqueue: *once, gives: { id: $job.id } }
    - { enqueueMany: &list { jobs: [{ queue: =q, payload: 1 }], requestId: =list }, as: many }
    - { enqueueMany: *list, gives: { jobs: [{ id: $many.jobs.0.id }] } }

- name: the new payload of a waiting job is encoded
  tags: [sdk]
  steps:
    - { enqueue: { queue: =q, payload: old, options: { uniqueKey: one } }, as: job }
    - connect: { codec: *offload }
    - changeJob: { jobId: $job.id, payload: second }
    - { findJob: { queue: =q, uniqueKey: one }, gives: { payload: second } }
    - changeJob: { queue: =q, uniqueKey: one, payload: new }
    - { rest: { path: "jobs/${job.id}" }, gives: { json: { payload: null, encoded_payload: $any } } }
    - { job: { id: $job.id }, gives: { payload: new } }
