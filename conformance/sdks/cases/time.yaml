# Scheduled times, delays and expiry.
- name: "a job scheduled {ms} ms ahead is fetched then, not earlier"
  each: [{ ms: 1 }, { ms: 1000 }, { ms: 59999 }, { ms: 86400000 }, { ms: 31536000000 }]
  steps:
    - enqueue: { queue: =q, payload: 1, options: { scheduledAt: $now+ms } }
      as: job
    - job: { id: $job.id }
      gives: { state: scheduled, scheduledAt: $now+ms }
    - advance: { ms: $ms, less: 1 }
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }
    - advance: 1
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ id: $job.id }] }

- name: "a delay of {ms} ms counts by the server's clock"
  each: [{ ms: 1 }, { ms: 1500 }, { ms: 3600000 }]
  steps:
    - enqueue: { queue: =q, payload: 1, options: { delayMs: $ms } }
      as: job
    - job: { id: $job.id }
      gives: { state: scheduled, scheduledAt: $now+ms }
    - advance: $ms
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ id: $job.id }] }

- name: a time that has passed means now
  steps:
    - enqueue: { queue: =q, payload: 1, options: { scheduledAt: $now-5000 } }
      as: job
    - advance: 0
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ id: $job.id }] }

- name: "a job that is {is} when its time to live ends, is dead"
  each: [{ is: pending }, { is: held }]
  steps:
    - make: { queue: =q, is: $is, options: { expireAfterMs: 5000 } }
      as: job
    - advance: 5000
    - job: { id: $job.id }
      gives: { state: $is }
    - advance: 1
    - job: { id: $job.id }
      gives: { state: dead, errors: [{ error: job expired }] }

- name: an hourly schedule adds a job for each hour
  steps:
    - schedules.put: { name: =s, cron: "0 * * * *", queue: =q, payload: { n: 1 }, overlap: allow }
    - schedules.get: { name: =s }
      gives: { nextRunAt: $any }
      eventually: true
    - advance: 10800000
    - schedules.get: { name: =s }
      gives: { runs: 3, queue: =q, cron: "0 * * * *" }
    - fetch: { queues: [=q], count: 9, waitMs: 0 }
      gives: { jobs: [{ payload: { n: 1 } }, { payload: { n: 1 } }, { payload: { n: 1 } }] }

- name: a schedule skips a time while its last job has not ended
  steps:
    - schedules.put: { name: =s, cron: "@every 1m", queue: =q, payload: 1, overlap: skip }
    - advance: 180000
    - fetch: { queues: [=q], count: 9, waitMs: 0 }
      gives: { jobs: [{ payload: 1 }] }

- name: a paused schedule adds nothing until it is resumed
  steps:
    - schedules.put: { name: =s, cron: "@every 1m", queue: =q, payload: 1, overlap: allow }
    - schedules.pause: { name: =s }
    - advance: 180000
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [] }
    - schedules.resume: { name: =s }
    - advance: 60000
    - fetch: { queues: [=q], count: 9, waitMs: 0 }
      gives: { jobs: [{ payload: 1 }] }

- name: a schedule runs on request
  steps:
    - schedules.put: { name: =s, cron: "@daily", queue: =q, payload: 1 }
    - schedules.run: { name: =s }
      as: run
    - fetch: { queues: [=q], waitMs: 0 }
      gives: { jobs: [{ id: $run.jobId }] }

- name: "the cron expression {cron} is refused"
  each: [{ cron: "61 * * * *" }, { cron: "* * *" }, { cron: "often" }, { cron: "@every 0s" }]
  steps:
    - schedules.put: { name: =s, cron: $cron, queue: =q, payload: 1 }
      fails: INVALID_VALUE|INVALID_ARGUMENT
    - schedules.get: { name: =s }
      fails: NOT_FOUND
