# Schedules that workers declare in code. The server's tests cover the timing of a rollback.

- name: a declared schedule adds jobs that its worker runs
  steps:
    - work:
        worker: =w
        options: { scheduleSet: =set }
        handlers: [{ queue: =q, schedules: [{ cron: "@every 1m", payload: { n: 1 } }] }]
    - schedules.get: { name: =q }
      gives: { set: =set, queue: =q, cron: "@every 1m" }
      eventually: true
    - advance: 60000
    - event: { event: started, worker: =w }
      as: run
      gives: { job: { payload: { n: 1 } } }
    - finish: { run: $run.run, outcome: { return: 1 } }

- name: a deploy deletes the schedules that were removed from the code
  steps:
    - work:
        worker: =old
        options: { scheduleSet: =set }
        handlers: [{ queue: =q, schedules: [{ name: =kept, cron: "@daily" }, { name: =removed, cron: "@daily" }] }]
    - schedules.get: { name: =removed }
      gives: { set: =set }
      eventually: true
    - schedules.pause: { name: =kept }
    - work:
        worker: =new
        options: { scheduleSet: =set }
        handlers: [{ queue: =q, schedules: [{ name: =kept, cron: "@daily" }, { name: =added, cron: "@daily" }] }]
    - schedules.get: { name: =added }
      gives: { set: =set }
      eventually: true
    - schedules.get: { name: =removed }
      fails: NOT_FOUND
    - schedules.get: { name: =kept }
      gives: { paused: true }
    - schedules.delete: { name: =kept }
      fails: WRONG_STATE
    - work: { worker: =none, options: { scheduleSet: =set }, handlers: [{ queue: =q }] }
    - schedules.get: { name: =kept }
      fails: NOT_FOUND
      eventually: true

- name: an invalid schedule stops its worker
  steps:
    - work: { worker: =w, options: { scheduleSet: =set }, handlers: [{ queue: =q, schedules: [{ cron: "61 * * * *" }] }] }
    - event: { event: stopped, worker: =w }
      gives: { error: { reason: INVALID_VALUE, field: "schedules[0].cron" } }
