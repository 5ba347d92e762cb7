# Values near and above the server's limit of 4 MB, which no SDK knows by itself.
- name: "a workflow gets the results of its steps and children, which have 9 MB in all"
  steps:
    - deploy:
        =child: [{ text: 3000000 }]
        =q:
          - { all: both, branches: { a: [{ step: a, program: [{ text: 3000000 }] }], b: [{ step: b, program: [{ text: 3000000 }] }] } }
          - { call: child, queue: =child, payload: 1 }
          - { return: done }
    - { enqueue: { queue: =q, payload: 1 }, as: job }
    - { reaches: completed, gives: { result: done } }
    - steps: { id: $job.id }
      gives: { steps: [{ name: both }, { result: [$long:3000000] }, { result: [$long:3000000] }, { result: [$long:3000000] }] }

- name: "a handler's result of {length} letters is {what}"
  each:
    - { length: 300000, what: stored, result: $long:300000, gives: { result: $long:300000, resultError: null } }
    - { length: 3999999, what: left out with the server's limit, result: $long:3999999, gives: { result: null, resultError: "/4000001[^]*4000000/" } }
    - { length: 17000000, what: left out although no request can carry it, result: $long:17000000, gives: { result: null, resultError: /16777216/ } }
  steps:
    - work: { worker: =w, handlers: [{ queue: =q }] }
    - { enqueue: { queue: =q, payload: 1 }, as: returned }
    - { event: { event: started, job: { id: $returned.id } }, as: first }
    - finish: { run: $first.run, outcome: { return: $result } }
    - { reaches: { id: $returned.id, state: completed }, gives: $gives }
    - { enqueue: { queue: =q, payload: 2 }, as: committed }
    - { event: { event: started, job: { id: $committed.id } }, as: second }
    - commit: { run: $second.run, result: $result, jobs: [{ queue: =next, payload: 3 }] }
      gives: { state: completed, jobIds: [$any] }
    - finish: { run: $second.run, outcome: { return: 1 } }
    - { job: { id: $committed.id }, gives: $gives }

- name: a worker acknowledges jobs whose results together are too large for one request
  steps:
    - enqueueMany: { jobs: [{ $times: 6, queue: =q, payload: 1 }] }
    - deploy: { =q: [{ text: 3000000 }] }
    - { queue: { queue: =q }, gives: { completed: 6 }, eventually: true }
    - { rest: { path: jobs/search, body: { queue: =q, limit: 1 } }, gives: { json: { jobs: [{ attempt: 1 }] } }, as: found, eventually: true }
    - { job: { id: $found.json.jobs.0.id }, gives: { result: [$long:3000000] } }
