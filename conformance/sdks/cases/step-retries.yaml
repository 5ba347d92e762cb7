# A retry continues a workflow, and starting again makes a new job. `steps.yaml` says how to read these cases.
- name: "a retry runs only the step that ran out of attempts in a job that is {state}"
  each:
    - { state: parked, first: &charge { step: charge, undo: { queue: =undo, payload: 1 } } }
    - { state: dead, first: { step: charge } }
  steps:
    - deploy: { =q: [$first, &book { step: book, attempts: 2, program: [{ failFirst: 3 }] }, { step: mail }] }
    - &enqueue { enqueue: { queue: =q, payload: 1, options: { backoff: none } }, as: job }
    - { reaches: $state, gives: { error: /planned failure/ } }
    - &retry { retry: { id: $job.id } }
    - reaches: completed
    - { taken: { event: ran, key: "${job.id}/1/book" }, gives: { count: 4 } }
    - { acted: {}, gives: [charge, mail] }
    - { retry: { id: $job.id }, fails: WRONG_STATE }

- name: "a retry reopens the failed steps of all branches, if the handler ends with {what}"
  each:
    - { what: their group's error, rethrow: true }
    - { what: an error that it has caused, rethrow: wrapped }
    - { what: a retry that it has caused, rethrow: retry }
  steps:
    - deploy:
        =q:
          - try: [{ all: outer, branches: { a: [*book], b: [{ all: inner, branches: { c: [*book], d: [*book] } }] } }]
            catch: []
            rethrow: $rethrow
    - *enqueue
    - reaches: dead
    - *retry
    - reaches: completed

- name: a retry leaves a failure that the handler has caught
  steps:
    - deploy: { =q: [{ try: [{ step: cheap, program: [&discard { discard: { cause: sold out } }] }], catch: [{ step: dear }] }, *book] }
    - *enqueue
    - reaches: dead
    - *retry
    - { reaches: completed, gives: { result: { 0: { failed: cheap } } } }
    - { acted: {}, gives: [cheap, dear, book, book, book, book] }

- name: a retry is rejected if the handler has acted on the failure
  steps:
    - deploy: { =q: [{ try: [*book], catch: [{ step: apologise }], rethrow: true }] }
    - *enqueue
    - reaches: dead
    - { retry: { id: $job.id }, fails: WRONG_STATE }

- name: a retry of the parent continues its child
  steps:
    - deploy:
        =q: [{ call: order, queue: =child, payload: 1, options: { backoff: none } }]
        =child: [{ step: charge }, *book]
    - *enqueue
    - { event: { event: started, job: { queue: =child } }, as: child }
    - reaches: dead
    - { retry: { id: $child.job.id }, fails: WRONG_STATE }
    - *retry
    - reaches: completed
    - { steps: { id: $job.id }, gives: { steps: [{ name: order, childJobId: $child.job.id }] } }
    - { acted: {}, gives: [charge, book, book, book, book] }

- name: a job that has rolled back starts again as one new job, whose steps have new keys
  steps:
    - deploy: { =q: [*charge, { step: ship, program: [{ wait: ship }] }] }
    - *enqueue
    - outcomes: [{ label: ship, outcomes: [*discard] }]
    - reaches: dead
    - { retry: { id: $job.id }, fails: WRONG_STATE }
    - { retry: { id: $job.id, asNew: true, fromStep: ship }, fails: WRONG_STATE }
    - { previewRetry: { id: $job.id, asNew: true }, gives: { repeatedSteps: [{ name: charge, undone: true }, { name: ship }], keptSteps: [] } }
    - { retry: { id: $job.id, asNew: true }, as: again }
    - { retry: { id: $job.id, asNew: true }, fails: WRONG_STATE }
    - outcomes: [{ label: ship, outcomes: [{ return: shipped }] }]
    - reaches: { id: $again.newJobId, state: completed }
    - { job: { id: $job.id }, gives: { state: dead, retriedAs: $again.newJobId } }
    - { taken: { event: ran, key: "${again.newJobId}/1/charge" }, gives: { count: 1 } }
    - { acted: {}, gives: [charge, ship, undo charge, ship] }

- name: a job that starts again from a step keeps the earlier results and undos
  steps:
    - deploy: { =q: [*charge, { step: ship, program: [{ wait: ship }] }] }
    - *enqueue
    - outcomes: [{ label: ship, outcomes: [{ return: shipped }] }]
    - reaches: completed
    - { retry: { id: $job.id, asNew: true, fromStep: ship }, as: again }
    - outcomes: [{ label: ship, outcomes: [*discard] }]
    - reaches: { id: $again.newJobId, state: dead }
    - { taken: { event: started, job: { undoing: { key: "${job.id}/1/charge" } } }, gives: { count: 1 } }
    - { acted: {}, gives: [charge, ship, ship] }
