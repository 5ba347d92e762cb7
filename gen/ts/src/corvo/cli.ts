// @generated from proto/ by protoc-gen-corvo-cli. Do not edit.

export const methods = {
  purgeJobs: {"routes":[{"verb":"POST","path":"/api/v1/admin/purge","hasBody":true}],"hasDryRun":true,"fields":[
    {"name":"older_than","kind":"text","help":["Deletes the completed, dead and cancelled jobs that finished more than this long ago, for example 24h.","Use 0s to delete all finished jobs.","The age applies whatever a queue's own retention is.","By default, only jobs whose retention has expired are deleted."]},
  ]},
  listIterations: {"routes":[{"verb":"GET","path":"/api/v1/jobs/{job_id}/iterations","hasBody":false}],"isRead":true,"rowsField":"iterations","fields":[
    {"name":"job_id","kind":"text","help":["The ID of the job."]},
  ]},
  replayJob: {"routes":[{"verb":"POST","path":"/api/v1/jobs/{job_id}/replay","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the agent job to replay."]},
    {"name":"from","kind":"integer","min":1,"help":["The iteration whose checkpoint the new job starts from.","If Corvo has no record of that iteration, it uses the job's latest checkpoint."]},
  ]},
  listApprovalPolicies: {"routes":[{"verb":"GET","path":"/api/v1/approval-policies","hasBody":false}],"isRead":true,"fields":[
  ]},
  setApprovalPolicy: {"routes":[{"verb":"POST","path":"/api/v1/approval-policies","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["A human-readable name for the policy."]},
    {"name":"mode","kind":"text","words":["any","all"],"help":["Whether to hold a job when it meets any of the conditions, or only when it meets all of them.","The default is any."]},
    {"name":"enabled","kind":"bool","optional":true,"help":["Whether the policy is in effect.","The default is true."]},
    {"name":"queue","kind":"text","help":["A condition that matches jobs in this queue."]},
    {"name":"tag_key","kind":"text","help":["A condition that matches jobs whose tag with this name has the value {tag_value}."]},
    {"name":"tag_value","kind":"text","help":["The value that the tag named in {tag_key} must have."]},
    {"name":"tags","kind":"object","help":["Conditions on the job's tags, as a JSON object of up to 10 tag names and string values.","Each tag counts as a separate condition."]},
    {"name":"min_cost_usd","kind":"number","optional":true,"min":0,"help":["A condition that matches once the job has cost at least this many US dollars, including the current iteration."]},
    {"name":"min_iteration","kind":"integer","min":0,"help":["A condition that matches once the job has reached this iteration.","The default, 0, turns the condition off."]},
    {"name":"answer_within_seconds","kind":"seconds","min":0,"max":2592000,"help":["How many seconds a reviewer has to approve or reject a job that this policy holds.","The dashboard's inbox shows the remaining time, and the job stays held if the time runs out.","The default, 0, means no deadline."]},
  ]},
  deleteApprovalPolicy: {"routes":[{"verb":"DELETE","path":"/api/v1/approval-policies/{id}","hasBody":false}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"id","kind":"text","required":true,"help":["The ID of the policy."]},
  ]},
  getAuthStatus: {"routes":[{"verb":"GET","path":"/api/v1/auth/status","hasBody":false}],"isRead":true,"fields":[
  ]},
  whoAmI: {"routes":[{"verb":"GET","path":"/api/v1/auth/whoami","hasBody":false}],"isRead":true,"rowsField":"capabilities","fields":[
  ]},
  listApiKeys: {"routes":[{"verb":"GET","path":"/api/v1/auth/keys","hasBody":false}],"isRead":true,"fields":[
  ]},
  setApiKey: {"routes":[{"verb":"POST","path":"/api/v1/auth/keys","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["A human-readable name for the key.","The audit log records the key's actions under this name."]},
    {"name":"key","kind":"text","help":["The secret key, as 16 to 255 printable ASCII characters.","Omit it to let the server generate a key.","If you pass an existing key, the request updates that key."]},
    {"name":"namespace","kind":"text","help":["The namespace that the key belongs to.","The default is your own namespace."]},
    {"name":"role","kind":"text","help":["The key's main role: readonly (the default), worker, app, operator, admin, or the name of a custom role.","An unknown role grants no permissions until you create it.","The server's first enabled key must be an admin key for all queues in the default namespace, so that you can create more keys with it."]},
    {"name":"queue_scope","kind":"text","help":["Limits the key to certain queues.","Use comma-separated patterns in which * matches any text, for example emails.*,reports.","By default the key may access all queues."]},
    {"name":"expires_at","kind":"time","help":["When the key expires, as an RFC 3339 timestamp.","By default the key never expires."]},
    {"name":"enabled","kind":"bool","optional":true,"help":["Whether the key can be used.","The default is true."]},
  ]},
  deleteApiKey: {"routes":[{"verb":"DELETE","path":"/api/v1/auth/keys","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"key_hash","kind":"text","required":true,"help":["The hash of the key to revoke, or the secret key itself."]},
    {"name":"by_name","kind":"text","help":["A safety check for clients that looked up the key's hash by its name.","If you pass the name here, {key_hash} must be a hash.","The request then fails if the key has been renamed, or if the name is itself the secret of another key that you can see."]},
  ]},
  listRoles: {"routes":[{"verb":"GET","path":"/api/v1/auth/roles","hasBody":false}],"isRead":true,"fields":[
  ]},
  setRole: {"routes":[{"verb":"POST","path":"/api/v1/auth/roles","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the role, made of letters, digits, dots, dashes and underscores.","You cannot use the name of a built-in role."]},
    {"name":"permissions","kind":"object","repeated":true,"required":true,"help":["The permissions that the role grants."]},
  ]},
  deleteRole: {"routes":[{"verb":"DELETE","path":"/api/v1/auth/roles/{name}","hasBody":false}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the role."]},
  ]},
  listKeyRoles: {"routes":[{"verb":"GET","path":"/api/v1/auth/keys/{key_hash}/roles","hasBody":false}],"isRead":true,"fields":[
    {"name":"key_hash","kind":"text","help":["The hash that identifies the API key."]},
  ]},
  assignRole: {"routes":[{"verb":"POST","path":"/api/v1/auth/keys/{key_hash}/roles","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"key_hash","kind":"text","required":true,"help":["The hash that identifies the API key."]},
    {"name":"role","kind":"text","required":true,"help":["The name of the custom role to assign."]},
  ]},
  unassignRole: {"routes":[{"verb":"DELETE","path":"/api/v1/auth/keys/{key_hash}/roles/{role}","hasBody":false}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"key_hash","kind":"text","required":true,"help":["The hash that identifies the API key."]},
    {"name":"role","kind":"text","required":true,"help":["The name of the custom role to remove."]},
  ]},
  getSsoSettings: {"routes":[{"verb":"GET","path":"/api/v1/settings/sso","hasBody":false}],"isRead":true,"fields":[
  ]},
  setSsoSettings: {"routes":[{"verb":"POST","path":"/api/v1/settings/sso","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"provider","kind":"text","words":["oidc","saml"],"help":["The kind of identity provider: oidc, saml, or empty for none."]},
    {"name":"oidc_issuer_url","kind":"text","help":["The issuer URL of the OpenID Connect provider.","It is required if {provider} is oidc."]},
    {"name":"oidc_client_id","kind":"text","help":["Corvo's client ID at the OpenID Connect provider.","It is required if {provider} is oidc."]},
    {"name":"saml_enabled","kind":"bool","help":["Whether Corvo accepts X-Corvo-SAML headers from the proxies listed in --trusted-proxies."]},
    {"name":"oidc_group_claim","kind":"text","help":["The token claim that lists a user's groups.","It can be a path, such as realm_access.roles.","If it is empty, the server's --oidc-group-claim setting applies."]},
    {"name":"group_role_mappings","kind":"object","help":["The roles that each group gets, as a JSON object such as {\"admins\": \"admin\", \"mail\": [\"operator@acme\", \"worker\"]}.","The part after @ is a namespace.","Send {} to give no group a role.","If you omit this flag, the server's --oidc-group-roles setting applies."]},
  ]},
  getIdentityProvider: {"routes":[{"verb":"GET","path":"/api/v1/auth/provider","hasBody":false}],"isRead":true,"fields":[
  ]},
  beginProviderSignIn: {"routes":[{"verb":"POST","path":"/api/v1/auth/provider/begin","hasBody":true}],"fields":[
    {"name":"page_url","kind":"text","required":true,"help":["The dashboard's URL on this server, which must end in /ui/, for example https://corvo.example.com/ui/.","The provider redirects the browser back to this URL, so register it with the provider as a redirect URL."]},
  ]},
  finishProviderSignIn: {"routes":[{"verb":"POST","path":"/api/v1/auth/provider/finish","hasBody":true}],"fields":[
    {"name":"page_url","kind":"text","required":true,"help":["The URL that the provider redirected the browser to, including the query parameters that the provider added."]},
  ]},
  listAuditLogs: {"routes":[{"verb":"GET","path":"/api/v1/audit-logs","hasBody":false}],"isRead":true,"rowsField":"audit_logs","fields":[
    {"name":"limit","kind":"integer","help":["The maximum number of entries to return, from 1 to 1,000.","The default is 100."]},
    {"name":"offset","kind":"integer","help":["The number of entries to skip, for pagination."]},
    {"name":"principal","kind":"text","help":["Shows only requests made by the user or API key with this name."]},
    {"name":"method","kind":"text","help":["Shows only requests with this HTTP method."]},
    {"name":"path_prefix","kind":"text","help":["Shows only requests whose path starts with this text."]},
    {"name":"namespace","kind":"text","help":["Shows only requests made in this namespace."]},
    {"name":"since","kind":"text","help":["Shows only requests made at or after this time.","Use a date such as 2026-01-31, or an RFC 3339 timestamp."]},
    {"name":"until","kind":"text","help":["Shows only requests made at or before this time.","Use a date such as 2026-01-31, or an RFC 3339 timestamp."]},
    {"name":"subject","kind":"text","help":["Shows only requests that changed the queue, job, API key or other object with this name or ID."]},
  ]},
  signIn: {"routes":[{"verb":"POST","path":"/api/v1/auth/session","hasBody":true}],"fields":[
    {"name":"key","kind":"text","required":true,"help":["An API key or the admin password."]},
  ]},
  signOut: {"routes":[{"verb":"DELETE","path":"/api/v1/auth/session","hasBody":false}],"fields":[
  ]},
  enqueue: {"routes":[{"verb":"POST","path":"/api/v1/enqueue","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"queue","kind":"text","required":true,"help":["The name of the queue.","Corvo creates the queue when you first use it."]},
    {"name":"payload","kind":"json","help":["The job's input, as any JSON value.","The worker receives it exactly as you sent it.","The default is {}.","The size limit is 256 KiB, unless the server was started with a different --max-payload-size."]},
    {"name":"agent","kind":"object","help":["Makes the job an agent job, which runs in several iterations within the limits that you set here."],"fields":[{"name":"max_iterations","kind":"integer","help":["The maximum number of iterations.","When the job reaches this limit, it is held until a person approves it.","The default, 0, means no limit."]},{"name":"max_cost_usd","kind":"number","help":["The maximum total cost in US dollars.","When the job exceeds this limit, it is held until a person approves it.","The default, 0, means no limit."]},{"name":"iteration_timeout","kind":"duration","help":["How long one iteration may run after it was fetched, for example 90s or 2m.","An iteration that takes longer counts as a failed attempt, even if the worker sends heartbeats.","By default there is no time limit."]}]},
    {"name":"priority","kind":"text","words":["critical","high","normal","3","4","5","6","7","8","9"],"help":["The job's priority within its queue.","From highest to lowest, the priorities are critical, high, normal, and the digits 3 to 9.","The default is normal, which also applies to unknown values."]},
    {"name":"unique_key","kind":"text","help":["Prevents duplicate jobs.","While a job with this key is unfinished, enqueuing another job with the same key in the same queue returns the existing job.","The key is released when the job is completed, dead, cancelled or deleted."]},
    {"name":"unique_period","kind":"integer","max":31622400,"help":["How many seconds a completed job keeps its unique key, so that duplicates are still prevented.","By default the key is released as soon as the job is completed."]},
    {"name":"max_retries","kind":"integer","optional":true,"max":1000000,"help":["The maximum number of attempts, including the first attempt.","The default is 3, and both 0 and 1 mean that the job is never retried."]},
    {"name":"retry_backoff","kind":"text","words":["exponential","linear","fixed","none","full_jitter","equal_jitter"],"help":["How the delay between attempts grows: exponential, linear, fixed or none.","To keep jobs that failed together from retrying together, use full_jitter (a random delay up to the exponential delay) or equal_jitter (a random delay between half and all of the exponential delay).","The default is exponential, which also applies to unknown values."]},
    {"name":"retry_base_delay","kind":"duration","help":["The delay before the first retry, from which later delays are calculated, for example 5s or 1m30s.","The default is 5s."]},
    {"name":"retry_max_delay","kind":"duration","help":["The longest delay between two attempts, for example 1h.","The default is 10m, and 0s means no limit."]},
    {"name":"scheduled_at","kind":"time","help":["The earliest time at which the job may run.","If you set this flag, the job starts in the scheduled state, even if the time is in the past.","To give a delay instead of a time, use {delay_ms}."]},
    {"name":"expire_after","kind":"duration","help":["How long the job may wait for a worker, for example 24h.","If no worker fetches the job in time, it moves to the dead state.","The period starts when the job is enqueued or, for a delayed job, when it is due.","By default jobs never expire."]},
    {"name":"tags","kind":"json","help":["Labels for the job, as a JSON object.","You can use tags in searches, budgets and approval policies."]},
    {"name":"traceparent","kind":"text","help":["The producer's W3C trace context, in the form 00-<trace id>-<parent id>-<flags>.","Workers receive it with the job, so that they can continue the trace."]},
    {"name":"checkpoint","kind":"json","help":["An initial checkpoint, as JSON.","A checkpoint is saved state that a worker receives with the job, so that it can resume earlier work."]},
    {"name":"parent_id","kind":"text","help":["The ID of the job's parent, which lets you list and count related jobs.","The parent job does not have to exist."]},
    {"name":"expire_after_ms","kind":"milliseconds","max":31622400000,"help":["How long the job may wait for a worker.","A value above 0 overrides {expire_after}."]},
    {"name":"retry_base_delay_ms","kind":"milliseconds","max":31622400000,"help":["The delay before the first retry.","A value above 0 overrides {retry_base_delay}."]},
    {"name":"retry_max_delay_ms","kind":"milliseconds","max":31622400000,"help":["The longest delay between two attempts.","A value above 0 overrides {retry_max_delay}."]},
    {"name":"chain","kind":"object","help":["Makes this job the first step of a chain.","Corvo enqueues each later step when the previous step has been completed."],"fields":[{"name":"steps","kind":"object","repeated":true,"help":["The steps of the chain, in order.","The first step is the job that you enqueue with the chain, so it must name the same queue, and it takes its payload and options from that job."]},{"name":"on_failure","kind":"object","help":["A job to enqueue if a step moves to the dead state because it ran out of attempts, was rejected or expired.","This job is enqueued at most once."]},{"name":"on_exit","kind":"object","help":["A job to enqueue after the last step has been completed, or after a step has exited the chain early.","This job is enqueued at most once."]}]},
    {"name":"chain_id","kind":"text","help":["The ID of the chain that the job belongs to.","Corvo sets it on the steps of a chain, so you rarely need to.","It is ignored if you set {chain}."]},
    {"name":"chain_step","kind":"integer","optional":true,"help":["The job's position in its chain, starting at 0.","The on_exit job has -1, and the on_failure job has -2.","This flag is ignored if you set {chain}."]},
    {"name":"chain_config","kind":"object","help":["The job's chain and {depends_on} list as one JSON object, in the form that GetJob returns.","This flag is ignored if you set {chain}."]},
    {"name":"depends_on","kind":"text","repeated":true,"help":["The IDs of jobs that must be completed before this job can run.","Until then, this job stays pending and workers do not receive it."]},
    {"name":"batch_id","kind":"text","help":["The ID of an open batch to add the job to.","The request fails if the batch does not exist or is already sealed."]},
    {"name":"delay_ms","kind":"milliseconds","min":0,"max":31622400000,"help":["How long to wait before the job can run.","A delayed job starts in the scheduled state.","You cannot combine this flag with {scheduled_at}."]},
    {"name":"idempotency_key","kind":"text","help":["Ensures that the job is enqueued only once within 24 hours.","During that time, another request with the same key in the same namespace returns this job's ID, regardless of the job's state and the request's other fields.","If your API key is limited to certain queues, the key applies only within the job's queue."]},
    {"name":"callback_url","kind":"text","help":["An HTTP or HTTPS URL that receives a POST request when the job is completed, dead or cancelled.","Write international host names in Punycode."]},
    {"name":"ending","kind":"object","help":["Records a job that has already finished in another system, for example when you migrate its history.","No worker receives the job, and {callback_url} is not called.","You cannot combine this flag with {agent}, {chain}, {depends_on}, {batch_id}, {unique_key}, {scheduled_at} or {delay_ms}."],"fields":[{"name":"state","kind":"text","required":true,"words":["completed","dead","cancelled"],"help":["The job's final state: completed, dead or cancelled."]},{"name":"result","kind":"json","help":["The job's result, as JSON.","Only a completed job can have a result."]},{"name":"error","kind":"text","help":["Why the job failed or was cancelled.","Text beyond 64 KiB is truncated."]},{"name":"attempts","kind":"integer","max":1000000,"help":["How many attempts the job used."]}]},
    {"name":"ignore_missing_dependencies","kind":"bool","help":["Treats jobs in {depends_on} that do not exist as completed.","Use this option if a dependency may already have been deleted or removed by retention.","A dependency that is deleted later, while this job is waiting, still blocks the job."]},
    {"name":"flow","kind":"object","help":["The job's limits, group and sequence, which control when it may start."],"fields":[{"name":"limits","kind":"object","repeated":true,"help":["The limits that the job must fit into before it starts.","A job can use up to 4 limits, and each limit only once."]},{"name":"group","kind":"text","help":["The group that the job belongs to, such as a customer's ID.","The groups of a queue share its workers fairly, so one group's backlog does not delay the other groups."]},{"name":"sequence","kind":"object","help":["Orders the job behind the earlier jobs of its queue that have the same sequence key, or merges it into the latest of those jobs."]}]},
    {"name":"time_limit_ms","kind":"milliseconds","min":0,"max":86400000,"help":["The longest time that one attempt may run, up to a day.","Heartbeats do not extend the lease beyond it, and the attempt then fails with the error time limit exceeded.","The default is no limit."]},
  ]},
  enqueueBatch: {"routes":[{"verb":"POST","path":"/api/v1/enqueue/batch","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"rowsField":"jobs","fields":[
    {"name":"jobs","kind":"object","repeated":true,"required":true,"help":["The jobs to enqueue."]},
    {"name":"batch","kind":"object","help":["Groups the new jobs into a sealed batch, so that you can track them together and run a callback job when all of them have finished.","Duplicates of existing jobs do not join the batch."],"fields":[{"name":"callback_queue","kind":"text","help":["The queue for the callback job, which Corvo enqueues when all jobs in the batch have finished.","If you omit the queue, the batch has no callback and only counts its jobs."]},{"name":"callback_payload","kind":"json","help":["The payload of the callback job, as JSON.","The default is {}."]},{"name":"callback_options","kind":"object","help":["Options for the callback job, such as its priority and retry policy.","They require {callback_queue}."]}]},
  ]},
  enqueueWebhook: {"routes":[{"verb":"POST","path":"/api/v1/webhooks/{queue}","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"queue","kind":"text","required":true,"help":["The name of the queue, taken from the URL path."]},
    {"name":"payload","kind":"json","help":["The request body, which becomes the job's payload.","JSON is stored unchanged, other text is stored as a JSON string, and an empty body becomes {}."]},
    {"name":"priority","kind":"text","words":["critical","high","normal","3","4","5","6","7","8","9"],"help":["The job's priority within its queue.","From highest to lowest, the priorities are critical, high, normal, and the digits 3 to 9.","The default is normal, which also applies to unknown values."]},
    {"name":"unique_key","kind":"text","help":["Prevents duplicate jobs.","While a job with this key is unfinished, another request with the same key for the same queue returns the existing job."]},
    {"name":"max_retries","kind":"integer","optional":true,"max":1000000,"help":["The maximum number of attempts, including the first attempt.","The default is 3, and both 0 and 1 mean that the job is never retried."]},
    {"name":"scheduled_at","kind":"time","help":["The earliest time at which the job may run.","By default the job can run immediately."]},
    {"name":"tags","kind":"text","help":["Labels for the job, in the form key:value,key2:value2."]},
  ]},
  fetch: {"routes":[{"verb":"POST","path":"/api/v1/fetch","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"queues","kind":"text","repeated":true,"required":true,"help":["The queues to fetch from, in order of preference.","Corvo takes jobs from the first queue that has any available."]},
    {"name":"worker_id","kind":"text","help":["A name that identifies the worker.","It appears in the list of workers and on the jobs that the worker runs."]},
    {"name":"hostname","kind":"text","help":["The name of the machine on which the worker runs.","It appears in the list of workers."]},
    {"name":"timeout","kind":"seconds","max":86400,"help":["How many seconds the worker may hold a job before it must acknowledge the job or send a heartbeat.","The default is 60.","The value also sets how long this request waits for a job, up to 60 seconds.","If you omit it, the request waits for 30 seconds."]},
  ]},
  fetchBatch: {"routes":[{"verb":"POST","path":"/api/v1/fetch/batch","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"rowsField":"jobs","fields":[
    {"name":"queues","kind":"text","repeated":true,"required":true,"help":["The queues to fetch from, in order of preference.","Corvo takes jobs from the first queue that has any available."]},
    {"name":"worker_id","kind":"text","help":["A name that identifies the worker.","It appears in the list of workers and on the jobs that the worker runs."]},
    {"name":"hostname","kind":"text","help":["The name of the machine on which the worker runs.","It appears in the list of workers."]},
    {"name":"timeout","kind":"seconds","max":86400,"help":["How many seconds the worker may hold a job before it must acknowledge the job or send a heartbeat.","The default is 60.","The value also sets how long this request waits for a job, up to 60 seconds.","If you omit it, the request waits for 30 seconds."]},
    {"name":"count","kind":"integer","help":["The maximum number of jobs to fetch.","The default is 1."]},
    {"name":"free_slots","kind":"integer","optional":true,"help":["How many of the requested jobs the worker can start immediately.","The remaining jobs are prefetched and wait inside the worker.","Corvo never prefetches a job that is on its last attempt, is suspected of crashing workers, or would have start_now set.","If you pass 0, the request does not wait for jobs.","By default, Corvo assumes that the worker can start all requested jobs."]},
  ]},
  ack: {"routes":[{"verb":"POST","path":"/api/v1/ack/{job_id}","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the job."]},
    {"name":"result","kind":"json","help":["The job's result, as JSON."]},
    {"name":"usage","kind":"object","help":["The tokens and cost that the job has used since the previous report."],"fields":[{"name":"input_tokens","kind":"integer","help":["The number of input tokens."]},{"name":"output_tokens","kind":"integer","help":["The number of output tokens."]},{"name":"cache_creation_tokens","kind":"integer","help":["The number of tokens written to a prompt cache."]},{"name":"cache_read_tokens","kind":"integer","help":["The number of tokens read from a prompt cache."]},{"name":"model","kind":"text","help":["The name of the AI model that was used."]},{"name":"provider","kind":"text","help":["The name of the company or service that provides the model."]},{"name":"cost_usd","kind":"number","max":1000000,"help":["The cost in US dollars.","Corvo stores it in billionths of a dollar, so that totals have no rounding errors."]}]},
    {"name":"checkpoint","kind":"json","help":["A new checkpoint for the job, as JSON.","If you omit it, the job keeps its current checkpoint."]},
    {"name":"agent_status","kind":"text","words":["done","continue","hold"],"help":["What should happen next to an agent job.","done, the default, completes the job.","continue puts the job back in its queue for another iteration, unless one of its limits or an approval policy holds it.","hold holds the job until a person approves it.","The value is not case-sensitive, and only agent jobs accept it."]},
    {"name":"hold_reason","kind":"text","help":["Why the agent job needs approval, for the person who reviews it.","If a limit or an approval policy holds the job, this text replaces Corvo's own explanation.","Text beyond 4 KiB is truncated."]},
    {"name":"trace","kind":"json","help":["This flag exists only for clients of Corvo 0.3, and the server ignores it."]},
    {"name":"fence","kind":"integer","help":["The fencing token that you received with the job.","Without a token, Corvo identifies the lease by {worker_id} and {attempt}.","If you omit those too, the request fails once the job has been taken from a worker that may still be running it."]},
    {"name":"worker_id","kind":"text","help":["The worker ID that you used to fetch the job.","Corvo uses it to identify the lease only if you omit {fence}."]},
    {"name":"attempt","kind":"integer","help":["The attempt number that you received with the job.","Corvo uses it to identify the lease only if you omit {fence}."]},
    {"name":"ack_status","kind":"text","words":["done","continue","hold"],"help":["Another name for {agent_status}, for clients of Corvo 0.3.","It is used only if {agent_status} is empty."]},
    {"name":"step_status","kind":"text","help":["What should happen next if the job is a step of a chain.","continue, the default, enqueues the next step, and exit skips the remaining steps.","This flag is ignored for other jobs."]},
    {"name":"exit_reason","kind":"text","help":["This flag exists only for clients of Corvo 0.3, and the server ignores it."]},
    {"name":"artifacts","kind":"object","repeated":true,"help":["Links to files that the job produced.","Their names and URLs may total 256 KiB.","Corvo keeps the links until the job runs again.","You cannot send artifacts when {agent_status} is continue or hold."]},
    {"name":"limits","kind":"object","repeated":true,"help":["Reports the attempt's real cost to the job's limits, or pauses their keys."]},
  ]},
  ackBatch: {"routes":[{"verb":"POST","path":"/api/v1/ack/batch","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"acks","kind":"object","repeated":true,"required":true,"help":["The jobs to acknowledge."]},
  ]},
  fail: {"routes":[{"verb":"POST","path":"/api/v1/fail/{job_id}","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the job."]},
    {"name":"error","kind":"text","help":["A message that describes what went wrong.","Text beyond 64 KiB is truncated."]},
    {"name":"backtrace","kind":"text","help":["The error's stack trace.","Text beyond 64 KiB is truncated."]},
    {"name":"fence","kind":"integer","help":["The fencing token that you received with the job.","Without a token, Corvo identifies the lease by {worker_id} and {attempt}.","If you omit those too, the request fails once the job has been taken from a worker that may still be running it."]},
    {"name":"worker_id","kind":"text","help":["The worker ID that you used to fetch the job.","Corvo uses it to identify the lease only if you omit {fence}."]},
    {"name":"attempt","kind":"integer","help":["The attempt number that you received with the job.","Corvo uses it to identify the lease only if you omit {fence}."]},
    {"name":"retry_after_ms","kind":"milliseconds","optional":true,"min":0,"max":31622400000,"help":["How long to wait before the next attempt, instead of the job's usual backoff delay.","Pass 0 to retry immediately.","You cannot combine this flag with {final}."]},
    {"name":"final","kind":"bool","help":["Moves the job to the dead state even if it has attempts left.","Use this for errors that a retry cannot fix."]},
    {"name":"limits","kind":"object","repeated":true,"help":["Reports the attempt's real cost to the job's limits, or pauses their keys."]},
  ]},
  step: {"routes":[{"verb":"POST","path":"/api/v1/jobs/{job_id}/step","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the job."]},
    {"name":"agent_status","kind":"text","words":["done","continue","hold"],"help":["What should happen next to an agent job.","done, the default, completes the job, continue queues another iteration, and hold holds the job until a person approves it.","You cannot combine this flag with {keep}."]},
    {"name":"keep","kind":"bool","help":["Keeps the job running on this worker instead of acknowledging it.","Corvo saves the checkpoint, records the usage, enqueues the new jobs, and renews the lease for its original duration."]},
    {"name":"result","kind":"json","help":["The job's result, as JSON.","You cannot combine this flag with {keep}."]},
    {"name":"checkpoint","kind":"json","help":["A new checkpoint for the job, as JSON.","If you omit it, the job keeps its current checkpoint."]},
    {"name":"usage","kind":"object","help":["The tokens and cost that the job has used since the previous report."],"fields":[{"name":"input_tokens","kind":"integer","help":["The number of input tokens."]},{"name":"output_tokens","kind":"integer","help":["The number of output tokens."]},{"name":"cache_creation_tokens","kind":"integer","help":["The number of tokens written to a prompt cache."]},{"name":"cache_read_tokens","kind":"integer","help":["The number of tokens read from a prompt cache."]},{"name":"model","kind":"text","help":["The name of the AI model that was used."]},{"name":"provider","kind":"text","help":["The name of the company or service that provides the model."]},{"name":"cost_usd","kind":"number","max":1000000,"help":["The cost in US dollars.","Corvo stores it in billionths of a dollar, so that totals have no rounding errors."]}]},
    {"name":"hold_reason","kind":"text","help":["Why the agent job needs approval, for the person who reviews it.","If a limit or an approval policy holds the job, this text replaces Corvo's own explanation.","Text beyond 4 KiB is truncated."]},
    {"name":"step_status","kind":"text","help":["What should happen next if the job is a step of a chain.","continue, the default, enqueues the next step, and exit skips the remaining steps.","This flag is ignored for other jobs."]},
    {"name":"jobs","kind":"object","repeated":true,"help":["The follow-up jobs to enqueue.","Each becomes a child of this job unless it has its own parent_id.","These jobs cannot use depends_on."]},
    {"name":"fence","kind":"integer","help":["The fencing token that you received with the job.","Without a token, Corvo identifies the lease by {worker_id} and {attempt}.","If you omit those too, the request fails once the job has been taken from a worker that may still be running it."]},
    {"name":"worker_id","kind":"text","help":["The worker ID that you used to fetch the job.","Corvo uses it to identify the lease only if you omit {fence}."]},
    {"name":"attempt","kind":"integer","help":["The attempt number that you received with the job.","Corvo uses it to identify the lease only if you omit {fence}."]},
    {"name":"limits","kind":"object","repeated":true,"help":["Reports the attempt's real cost to the job's limits, or pauses their keys."]},
  ]},
  release: {"routes":[{"verb":"POST","path":"/api/v1/release/{job_id}","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the job."]},
    {"name":"checkpoint","kind":"json","help":["A new checkpoint for the job, as JSON.","If you omit it, the job keeps its current checkpoint."]},
    {"name":"fence","kind":"integer","help":["The fencing token that you received with the job.","Without a token, Corvo identifies the lease by {worker_id} and {attempt}.","If you omit those too, the request fails once the job has been taken from a worker that may still be running it."]},
    {"name":"worker_id","kind":"text","help":["The worker ID that you used to fetch the job.","Corvo uses it to identify the lease only if you omit {fence}."]},
    {"name":"attempt","kind":"integer","help":["The attempt number that you received with the job.","Corvo uses it to identify the lease only if you omit {fence}."]},
    {"name":"delay_ms","kind":"milliseconds","min":0,"max":31622400000,"help":["Snoozes the job for this long.","By default the job goes straight to the front of its priority level.","You cannot combine this flag with {cancel}."]},
    {"name":"cancel","kind":"bool","help":["Cancels the job instead of returning it to its queue.","Use this when the job is no longer needed."]},
    {"name":"reason","kind":"text","help":["Why the worker released or cancelled the job.","It appears on the job as release_reason.","Text beyond 4 KiB is truncated."]},
    {"name":"count_attempt","kind":"bool","help":["Counts this delivery as an attempt, and moves the job to the back of its priority level so that other jobs run first."]},
    {"name":"unstarted","kind":"bool","help":["Set this if the worker prefetched the job but never started it.","The release is then not counted in the job's releases field."]},
    {"name":"limits","kind":"object","repeated":true,"help":["Reports the attempt's real cost to the job's limits, or pauses their keys."]},
  ]},
  heartbeat: {"routes":[{"verb":"POST","path":"/api/v1/heartbeat","hasBody":true}],"hasDryRun":true,"fields":[
    {"name":"jobs","kind":"object","help":["The running jobs whose leases you want to extend, keyed by job ID.","You can send up to 10,000.","An update with an unknown field is rejected."]},
    {"name":"worker","kind":"object","help":["Details about the worker that sends the heartbeat, which appear in the list of workers.","An idle worker can send them without any jobs, which causes no disk write."],"fields":[{"name":"worker_id","kind":"text","required":true,"help":["The worker ID that the worker uses to fetch jobs."]},{"name":"hostname","kind":"text","help":["The host name that the worker uses to fetch jobs."]},{"name":"sdk","kind":"text","help":["The name of the worker's SDK, for example corvo-typescript."]},{"name":"sdk_version","kind":"text","help":["The version of the worker's SDK."]},{"name":"slots","kind":"integer","min":0,"max":1000000,"help":["How many jobs the worker can run concurrently, or 0 if unknown."]},{"name":"queues","kind":"text","repeated":true,"help":["The queues that the worker fetches from.","Their names may total 4,096 bytes."]},{"name":"capabilities","kind":"text","repeated":true,"help":["The operator commands that the worker supports: quiet, stop or both.","Leave the list empty if the worker ignores the order field of heartbeat responses."]},{"name":"leaving","kind":"bool","help":["Set this when the worker is about to exit.","Corvo removes the worker from the list and clears any quiet or stop command for it.","An API key that is limited to certain queues cannot clear a command, so the worker stays listed and the command also applies to the next worker with the same ID."]},{"name":"version","kind":"text","help":["The version of your application, for example 1.9.2."]}]},
  ]},
  getServerInfo: {"routes":[{"verb":"GET","path":"/api/v1/info","hasBody":false}],"isRead":true,"fields":[
  ]},
  getJob: {"routes":[{"verb":"GET","path":"/api/v1/jobs/{job_id}","hasBody":false}],"isRead":true,"fields":[
    {"name":"job_id","kind":"text","help":["The ID of the job."]},
  ]},
  bulkGetJobs: {"routes":[{"verb":"POST","path":"/api/v1/jobs/bulk-get","hasBody":true}],"isRead":true,"rowsField":"jobs","fields":[
    {"name":"job_ids","kind":"text","repeated":true,"required":true,"help":["The IDs of the jobs to return."]},
  ]},
  retryJob: {"routes":[{"verb":"POST","path":"/api/v1/jobs/{job_id}/retry","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the job."]},
  ]},
  cancelJob: {"routes":[{"verb":"POST","path":"/api/v1/jobs/{job_id}/cancel","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the job."]},
    {"name":"note","kind":"text","help":["An explanation of why you are making the change.","It is recorded in the audit log, and its first 256 bytes appear as the reason in the job's event."]},
  ]},
  holdJob: {"routes":[{"verb":"POST","path":"/api/v1/jobs/{job_id}/hold","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the job."]},
    {"name":"note","kind":"text","help":["An explanation of why you are making the change.","It is recorded in the audit log, and its first 256 bytes appear as the reason in the job's event."]},
  ]},
  approveJob: {"routes":[{"verb":"POST","path":"/api/v1/jobs/{job_id}/approve","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the job."]},
    {"name":"note","kind":"text","help":["An explanation of why you are making the change.","It is recorded in the audit log, and its first 256 bytes appear as the reason in the job's event."]},
  ]},
  rejectJob: {"routes":[{"verb":"POST","path":"/api/v1/jobs/{job_id}/reject","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the job."]},
    {"name":"revise","kind":"bool","help":["Sends the job back to its queue with a fresh set of attempts, instead of moving it to the dead state.","You must also provide a new payload, a new checkpoint or a note."]},
    {"name":"payload","kind":"json","help":["A replacement payload, as JSON.","It requires {revise}.","If you omit it, the job keeps its payload."]},
    {"name":"checkpoint","kind":"json","help":["A replacement checkpoint, as JSON.","It requires {revise}.","If you omit it, the job keeps its checkpoint."]},
    {"name":"note","kind":"text","help":["Why you are rejecting the job.","Corvo stores the note on the job.","With {revise}, the worker also receives it as revision_note."]},
  ]},
  moveJob: {"routes":[{"verb":"POST","path":"/api/v1/jobs/{job_id}/move","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the job."]},
    {"name":"queue","kind":"text","required":true,"help":["The queue to move the job to.","Corvo creates the queue if it does not exist."]},
  ]},
  requeueJob: {"routes":[{"verb":"POST","path":"/api/v1/jobs/{job_id}/requeue","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the job."]},
  ]},
  changeJobPriority: {"routes":[{"verb":"POST","path":"/api/v1/jobs/{job_id}/priority","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the job."]},
    {"name":"priority","kind":"text","required":true,"words":["critical","high","normal","3","4","5","6","7","8","9"],"help":["The new priority.","From highest to lowest, the priorities are critical, high, normal, and the digits 3 to 9.","Unknown values mean normal."]},
  ]},
  deleteJob: {"routes":[{"verb":"DELETE","path":"/api/v1/jobs/{job_id}","hasBody":false}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"job_id","kind":"text","required":true,"help":["The ID of the job."]},
  ]},
  explainJob: {"routes":[{"verb":"GET","path":"/api/v1/jobs/{job_id}/explain","hasBody":false}],"isRead":true,"rowsField":"reasons","fields":[
    {"name":"job_id","kind":"text","help":["The ID of the job."]},
  ]},
  searchJobs: {"routes":[{"verb":"POST","path":"/api/v1/jobs/search","hasBody":true}],"isRead":true,"rowsField":"jobs","paging":{"cursorField":"cursor","nextField":"cursor","pageDefault":50,"pageMax":1000},"fields":[
    {"name":"queue","kind":"text","help":["Matches jobs in this queue."]},
    {"name":"state","kind":"text","repeated":true,"help":["Matches jobs in any of these states: pending, scheduled, active, retrying, held, completed, dead or cancelled.","Unknown states match no jobs."]},
    {"name":"priority","kind":"text","words":["critical","high","normal","3","4","5","6","7","8","9"],"help":["Matches jobs with this priority: critical, high, normal, or a digit from 3 to 9.","Unknown values mean normal."]},
    {"name":"tags","kind":"object","help":["Matches jobs that have all of these tags with these values.","Numbers are compared by value.","Use a dot in the name to match a nested field, as in customer.id."]},
    {"name":"payload_contains","kind":"text","help":["Matches jobs whose payload contains this text.","ASCII letters match in either case, and there are no wildcards.","JSON escapes in the payload, such as \\u00f1, match the characters that they stand for."]},
    {"name":"payload_jq","kind":"text","help":["Matches jobs whose payload meets one jq-style condition, such as .user.id == 42.","You can compare with ==, !=, <, <=, > and >=, or use .a | startswith(\"x\"), .list | contains(\"x\") or .list | length > 2.","Write .list[0] for an array element, and quote unusual field names, as in .\"user-id\"."]},
    {"name":"created_after","kind":"time","help":["Matches jobs that were enqueued after this time."]},
    {"name":"created_before","kind":"time","help":["Matches jobs that were enqueued before this time."]},
    {"name":"scheduled_after","kind":"time","help":["Matches jobs whose scheduled time or next retry is after this time."]},
    {"name":"scheduled_before","kind":"time","help":["Matches jobs whose scheduled time or next retry is before this time."]},
    {"name":"started_after","kind":"time","help":["Matches jobs whose latest attempt started after this time."]},
    {"name":"started_before","kind":"time","help":["Matches jobs whose latest attempt started before this time."]},
    {"name":"completed_after","kind":"time","help":["Matches jobs that were completed after this time."]},
    {"name":"completed_before","kind":"time","help":["Matches jobs that were completed before this time."]},
    {"name":"expire_after","kind":"time","help":["Matches jobs that expire after this time."]},
    {"name":"expire_before","kind":"time","help":["Matches jobs that expire before this time."]},
    {"name":"attempt_min","kind":"integer","optional":true,"help":["Matches jobs that have used at least this many attempts."]},
    {"name":"attempt_max","kind":"integer","optional":true,"help":["Matches jobs that have used at most this many attempts."]},
    {"name":"unique_key","kind":"text","help":["Matches jobs with this unique key."]},
    {"name":"batch_id","kind":"text","help":["Matches jobs in the batch with this ID."]},
    {"name":"worker_id","kind":"text","help":["Matches jobs that this worker is running, or was running when they were cancelled."]},
    {"name":"parent_id","kind":"text","help":["Matches the children of the job with this ID."]},
    {"name":"chain_id","kind":"text","help":["Matches jobs in the chain with this ID."]},
    {"name":"has_errors","kind":"bool","help":["Matches only jobs that have failed at least once."]},
    {"name":"error_contains","kind":"text","help":["Matches jobs that have an error message containing this text.","ASCII letters match in either case."]},
    {"name":"job_id_prefix","kind":"text","help":["Matches jobs whose ID starts with this text."]},
    {"name":"error_group","kind":"text","help":["Matches jobs whose last error belongs to this error group."]},
    {"name":"queue_prefix","kind":"text","help":["Matches jobs whose queue name starts with this text."]},
    {"name":"agent","kind":"bool","help":["Matches only agent jobs."]},
    {"name":"group","kind":"text","help":["Matches jobs in this flow control group."]},
    {"name":"sequence","kind":"text","help":["Matches jobs with this sequence key."]},
    {"name":"limit_name","kind":"text","help":["Matches jobs that use the limit with this name."]},
    {"name":"limit_key","kind":"text","optional":true,"help":["Matches jobs that use this key of the limit {limit_name}, or of any limit if you do not name one.","An empty key matches jobs that use the limit without a key."]},
    {"name":"sort","kind":"text","words":["created_at","priority","started_at","completed_at","attempt"],"help":["The field to sort by: created_at (the default), {priority}, started_at, completed_at or attempt.","Jobs with equal values are sorted by age."]},
    {"name":"order","kind":"text","words":["asc","desc"],"help":["The sort direction: asc or desc.","The default is desc."]},
    {"name":"limit","kind":"integer","help":["The maximum number of results per page, from 1 to 1,000.","The default is 50."]},
    {"name":"cursor","kind":"text","help":["The cursor from the previous response, to get the next page.","Jobs that are added or removed between requests do not cause other jobs to be skipped or repeated."]},
    {"name":"why","kind":"bool","help":["Includes the reason why each job is not running, for the first 200 jobs on the page."]},
    {"name":"allow_partial","kind":"bool","help":["Lets a search that must read many payloads stop early, instead of failing with DEADLINE.","Do not set it if you act on all matching jobs, unless you follow the cursors to the end."]},
  ]},
  countJobs: {"routes":[{"verb":"POST","path":"/api/v1/jobs/count","hasBody":true}],"isRead":true,"rowsField":"counts","fields":[
    {"name":"filter","kind":"object","help":["Selects the jobs to count.","By default all jobs are counted."],"fields":[{"name":"queue","kind":"text","help":["Matches jobs in this queue."]},{"name":"state","kind":"text","repeated":true,"help":["Matches jobs in any of these states: pending, scheduled, active, retrying, held, completed, dead or cancelled.","Unknown states match no jobs."]},{"name":"priority","kind":"text","words":["critical","high","normal","3","4","5","6","7","8","9"],"help":["Matches jobs with this priority: critical, high, normal, or a digit from 3 to 9.","Unknown values mean normal."]},{"name":"tags","kind":"object","help":["Matches jobs that have all of these tags with these values.","Numbers are compared by value.","Use a dot in the name to match a nested field, as in customer.id."]},{"name":"payload_contains","kind":"text","help":["Matches jobs whose payload contains this text.","ASCII letters match in either case, and there are no wildcards.","JSON escapes in the payload, such as \\u00f1, match the characters that they stand for."]},{"name":"payload_jq","kind":"text","help":["Matches jobs whose payload meets one jq-style condition, such as .user.id == 42.","You can compare with ==, !=, <, <=, > and >=, or use .a | startswith(\"x\"), .list | contains(\"x\") or .list | length > 2.","Write .list[0] for an array element, and quote unusual field names, as in .\"user-id\"."]},{"name":"created_after","kind":"time","help":["Matches jobs that were enqueued after this time."]},{"name":"created_before","kind":"time","help":["Matches jobs that were enqueued before this time."]},{"name":"scheduled_after","kind":"time","help":["Matches jobs whose scheduled time or next retry is after this time."]},{"name":"scheduled_before","kind":"time","help":["Matches jobs whose scheduled time or next retry is before this time."]},{"name":"started_after","kind":"time","help":["Matches jobs whose latest attempt started after this time."]},{"name":"started_before","kind":"time","help":["Matches jobs whose latest attempt started before this time."]},{"name":"completed_after","kind":"time","help":["Matches jobs that were completed after this time."]},{"name":"completed_before","kind":"time","help":["Matches jobs that were completed before this time."]},{"name":"expire_after","kind":"time","help":["Matches jobs that expire after this time."]},{"name":"expire_before","kind":"time","help":["Matches jobs that expire before this time."]},{"name":"attempt_min","kind":"integer","optional":true,"help":["Matches jobs that have used at least this many attempts."]},{"name":"attempt_max","kind":"integer","optional":true,"help":["Matches jobs that have used at most this many attempts."]},{"name":"unique_key","kind":"text","help":["Matches jobs with this unique key."]},{"name":"batch_id","kind":"text","help":["Matches jobs in the batch with this ID."]},{"name":"worker_id","kind":"text","help":["Matches jobs that this worker is running, or was running when they were cancelled."]},{"name":"parent_id","kind":"text","help":["Matches the children of the job with this ID."]},{"name":"chain_id","kind":"text","help":["Matches jobs in the chain with this ID."]},{"name":"has_errors","kind":"bool","help":["Matches only jobs that have failed at least once."]},{"name":"error_contains","kind":"text","help":["Matches jobs that have an error message containing this text.","ASCII letters match in either case."]},{"name":"job_id_prefix","kind":"text","help":["Matches jobs whose ID starts with this text."]},{"name":"error_group","kind":"text","help":["Matches jobs whose last error belongs to this error group."]},{"name":"queue_prefix","kind":"text","help":["Matches jobs whose queue name starts with this text."]},{"name":"agent","kind":"bool","help":["Matches only agent jobs."]},{"name":"group","kind":"text","help":["Matches jobs in this flow control group."]},{"name":"sequence","kind":"text","help":["Matches jobs with this sequence key."]},{"name":"limit_name","kind":"text","help":["Matches jobs that use the limit with this name."]},{"name":"limit_key","kind":"text","optional":true,"help":["Matches jobs that use this key of the limit {limit_name}, or of any limit if you do not name one.","An empty key matches jobs that use the limit without a key."]}]},
    {"name":"by","kind":"text","repeated":true,"help":["The fields to group by: state, queue, priority, error_group, worker_id, group, sequence, tags.KEY or payload.PATH.","Each field is counted separately.","If you omit this list, you get only the total."]},
    {"name":"prefix","kind":"text","help":["Counts only the field values that start with this text, which is useful for autocomplete."]},
    {"name":"limit","kind":"integer","help":["The maximum number of values to return for each field, from 1 to 100.","The default is 10."]},
  ]},
  searchFulltext: {"routes":[{"verb":"GET","path":"/api/v1/search/fulltext","hasBody":false}],"isRead":true,"rowsField":"results","fields":[
    {"name":"q","kind":"text","required":true,"help":["The text to search for."]},
    {"name":"limit","kind":"text","help":["The maximum number of jobs to return, from 1 to 500.","The default is 50."]},
  ]},
  rebuildView: {"routes":[{"verb":"POST","path":"/api/v1/admin/rebuild-sqlite","hasBody":true}],"fields":[
  ]},
  createBatch: {"routes":[{"verb":"POST","path":"/api/v1/batch","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"callback_queue","kind":"text","help":["The queue for the callback job, which Corvo enqueues when all jobs in the batch have finished.","If you omit the queue, the batch has no callback and only counts its jobs."]},
    {"name":"callback_payload","kind":"json","help":["The payload of the callback job, as JSON.","The default is {}."]},
    {"name":"callback_options","kind":"object","help":["Options for the callback job, such as its priority and retry policy.","They require {callback_queue}."],"fields":[{"name":"agent","kind":"object","help":["Makes the job an agent job, which runs in several iterations within the limits that you set here."]},{"name":"priority","kind":"text","words":["critical","high","normal","3","4","5","6","7","8","9"],"help":["The job's priority within its queue.","From highest to lowest, the priorities are critical, high, normal, and the digits 3 to 9.","The default is normal, which also applies to unknown values."]},{"name":"max_retries","kind":"integer","optional":true,"max":1000000,"help":["The maximum number of attempts, including the first attempt.","The default is 3, and both 0 and 1 mean that the job is never retried."]},{"name":"retry_backoff","kind":"text","words":["exponential","linear","fixed","none","full_jitter","equal_jitter"],"help":["How the delay between attempts grows: exponential, linear, fixed or none.","To keep jobs that failed together from retrying together, use full_jitter (a random delay up to the exponential delay) or equal_jitter (a random delay between half and all of the exponential delay).","The default is exponential, which also applies to unknown values."]},{"name":"retry_base_delay","kind":"duration","help":["The delay before the first retry, from which later delays are calculated, for example 5s or 1m30s.","The default is 5s."]},{"name":"retry_max_delay","kind":"duration","help":["The longest delay between two attempts, for example 1h.","The default is 10m, and 0s means no limit."]},{"name":"expire_after","kind":"duration","help":["How long the job may wait for a worker, for example 24h.","If no worker fetches the job in time, it moves to the dead state.","The period starts when the job is enqueued or, for a delayed job, when it is due.","By default jobs never expire."]},{"name":"tags","kind":"json","help":["Labels for the job, as a JSON object.","You can use tags in searches, budgets and approval policies."]},{"name":"expire_after_ms","kind":"milliseconds","max":31622400000,"help":["How long the job may wait for a worker.","A value above 0 overrides {expire_after}."]},{"name":"retry_base_delay_ms","kind":"milliseconds","max":31622400000,"help":["The delay before the first retry.","A value above 0 overrides {retry_base_delay}."]},{"name":"retry_max_delay_ms","kind":"milliseconds","max":31622400000,"help":["The longest delay between two attempts.","A value above 0 overrides {retry_max_delay}."]},{"name":"delay_ms","kind":"milliseconds","min":0,"max":31622400000,"help":["How long to wait before the job can run, counted from when the server enqueues it.","The default is no delay."]},{"name":"flow","kind":"object","help":["The job's limits, group and sequence, which control when it may start."]},{"name":"time_limit_ms","kind":"milliseconds","min":0,"max":86400000,"help":["The longest time that one attempt may run, up to a day.","Heartbeats do not extend the lease beyond it, and the attempt then fails with the error time limit exceeded.","The default is no limit."]}]},
  ]},
  sealBatch: {"routes":[{"verb":"POST","path":"/api/v1/batch/{batch_id}/seal","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"batch_id","kind":"text","required":true,"help":["The ID of the batch."]},
  ]},
  getBatch: {"routes":[{"verb":"GET","path":"/api/v1/batches/{batch_id}","hasBody":false}],"isRead":true,"fields":[
    {"name":"batch_id","kind":"text","help":["The ID of the batch."]},
  ]},
  listBatches: {"routes":[{"verb":"GET","path":"/api/v1/batches","hasBody":false}],"isRead":true,"rowsField":"batches","paging":{"cursorField":"cursor","nextField":"cursor","pageDefault":50,"pageMax":1000},"fields":[
    {"name":"limit","kind":"integer","help":["The maximum number of results per page, from 1 to 1,000.","The default is 50."]},
    {"name":"cursor","kind":"text","help":["The cursor from the previous response, to get the next page.","Omit it to get the first page."]},
    {"name":"state","kind":"text","words":["open","running","completed"],"help":["Shows only batches in this state.","By default you get all batches."]},
  ]},
  getChain: {"routes":[{"verb":"GET","path":"/api/v1/chains/{chain_id}","hasBody":false}],"isRead":true,"fields":[
    {"name":"chain_id","kind":"text","help":["The ID of the chain."]},
  ]},
  listChains: {"routes":[{"verb":"GET","path":"/api/v1/chains","hasBody":false}],"isRead":true,"rowsField":"chains","paging":{"cursorField":"cursor","nextField":"cursor","pageDefault":50,"pageMax":1000},"fields":[
    {"name":"limit","kind":"integer","help":["The maximum number of results per page, from 1 to 1,000.","The default is 50."]},
    {"name":"cursor","kind":"text","help":["The cursor from the previous response, to get the next page.","Omit it to get the first page."]},
    {"name":"state","kind":"text","words":["running","completed","exited","failed","cancelled"],"help":["Shows only chains in this state.","By default you get all chains."]},
  ]},
  getDependencies: {"routes":[{"verb":"GET","path":"/api/v1/jobs/{job_id}/dependencies","hasBody":false}],"isRead":true,"rowsField":"depends_on","fields":[
    {"name":"job_id","kind":"text","help":["The ID of the job."]},
  ]},
  getChildren: {"routes":[{"verb":"GET","path":"/api/v1/jobs/{job_id}/children","hasBody":false}],"isRead":true,"rowsField":"jobs","paging":{"cursorField":"cursor","nextField":"cursor","pageDefault":50,"pageMax":1000},"fields":[
    {"name":"job_id","kind":"text","help":["The ID of the parent job.","The parent itself does not have to exist."]},
    {"name":"limit","kind":"integer","help":["The maximum number of children per page, from 1 to 1,000.","The default is 50."]},
    {"name":"cursor","kind":"text","help":["The cursor from the previous response, to get the next page.","Omit it to get the first page."]},
  ]},
  listBudgets: {"routes":[{"verb":"GET","path":"/api/v1/budgets","hasBody":false}],"isRead":true,"fields":[
  ]},
  setBudget: {"routes":[{"verb":"POST","path":"/api/v1/budgets","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"scope","kind":"text","required":true,"words":["queue","tag","global"],"help":["Which jobs the budget covers: the jobs in one queue, the jobs with one tag, or all jobs (global)."]},
    {"name":"target","kind":"text","help":["The queue name for the queue scope, or the tag as key:value for the tag scope.","You can omit it for the global scope."]},
    {"name":"daily_usd","kind":"number","optional":true,"min":0,"max":1000000,"help":["The limit in US dollars per UTC day.","You must set this flag, {per_job_usd} or both."]},
    {"name":"per_job_usd","kind":"number","optional":true,"min":0,"max":1000000,"help":["The limit in US dollars per job.","You must set this flag, {daily_usd} or both."]},
    {"name":"on_exceed","kind":"text","words":["hold","reject","alert_only"],"help":["What happens when the budget is exceeded: hold (the default) holds jobs, reject rejects requests, and alert_only only emits an event."]},
    {"name":"namespace","kind":"text","help":["The namespace that the budget belongs to.","The default is your own namespace, or the whole server if you are an admin of default and have not selected another namespace."]},
  ]},
  deleteBudget: {"routes":[{"verb":"DELETE","path":"/api/v1/budgets/{scope}/{target}","hasBody":false}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"scope","kind":"text","help":["Which jobs the budget covers: the jobs in one queue, the jobs with one tag, or all jobs (global)."]},
    {"name":"target","kind":"text","help":["The queue name for the queue scope, the tag as key:value or key=value for the tag scope, or * for the global scope."]},
    {"name":"namespace","kind":"text","help":["The namespace that the budget belongs to.","The default is your own namespace, or the whole server if you are an admin of default and have not selected another namespace."]},
  ]},
  getUsageSummary: {"routes":[{"verb":"GET","path":"/api/v1/usage/summary","hasBody":false}],"isRead":true,"rowsField":"groups","fields":[
    {"name":"period","kind":"text","help":["How far back to look, for example 90m, 24h or 7d.","The default is 24h.","Corvo keeps usage by the minute for 25 hours, by the hour for 35 days, and by the day after that.","The start of the period is rounded down accordingly."]},
    {"name":"group_by","kind":"text","words":["none","queue","model","provider","namespace","hour","day"],"help":["How to group the usage.","The default is none.","With hour or day, the groups are UTC hours or days, oldest first, and their keys are RFC 3339 timestamps.","Usage older than 35 days is always grouped by day."]},
  ]},
  getBillingSummary: {"routes":[{"verb":"GET","path":"/api/v1/billing/summary","hasBody":false}],"isRead":true,"rowsField":"summary","fields":[
    {"name":"period","kind":"text","help":["How far back to look, for example 90m, 24h or 7d.","The default is 24h.","Corvo keeps usage by the minute for 25 hours, by the hour for 35 days, and by the day after that.","The start of the period is rounded down accordingly."]},
  ]},
  bulk: {"routes":[{"verb":"POST","path":"/api/v1/jobs/bulk","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"action","kind":"text","required":true,"help":["The action to apply: retry, delete, cancel, move, requeue, change_priority, hold, approve or reject."]},
    {"name":"job_ids","kind":"text","repeated":true,"help":["The IDs of the jobs to act on.","If you set this flag, {token} and {filter} are ignored."]},
    {"name":"filter","kind":"object","help":["Selects all jobs that match a search.","The filter needs at least one condition, and unknown conditions are rejected.","To select every job, set attempt_min to 0."],"fields":[{"name":"queue","kind":"text","help":["Matches jobs in this queue."]},{"name":"state","kind":"text","repeated":true,"help":["Matches jobs in any of these states: pending, scheduled, active, retrying, held, completed, dead or cancelled.","Unknown states match no jobs."]},{"name":"priority","kind":"text","words":["critical","high","normal","3","4","5","6","7","8","9"],"help":["Matches jobs with this priority: critical, high, normal, or a digit from 3 to 9.","Unknown values mean normal."]},{"name":"tags","kind":"object","help":["Matches jobs that have all of these tags with these values.","Numbers are compared by value.","Use a dot in the name to match a nested field, as in customer.id."]},{"name":"payload_contains","kind":"text","help":["Matches jobs whose payload contains this text.","ASCII letters match in either case, and there are no wildcards.","JSON escapes in the payload, such as \\u00f1, match the characters that they stand for."]},{"name":"payload_jq","kind":"text","help":["Matches jobs whose payload meets one jq-style condition, such as .user.id == 42.","You can compare with ==, !=, <, <=, > and >=, or use .a | startswith(\"x\"), .list | contains(\"x\") or .list | length > 2.","Write .list[0] for an array element, and quote unusual field names, as in .\"user-id\"."]},{"name":"created_after","kind":"time","help":["Matches jobs that were enqueued after this time."]},{"name":"created_before","kind":"time","help":["Matches jobs that were enqueued before this time."]},{"name":"scheduled_after","kind":"time","help":["Matches jobs whose scheduled time or next retry is after this time."]},{"name":"scheduled_before","kind":"time","help":["Matches jobs whose scheduled time or next retry is before this time."]},{"name":"started_after","kind":"time","help":["Matches jobs whose latest attempt started after this time."]},{"name":"started_before","kind":"time","help":["Matches jobs whose latest attempt started before this time."]},{"name":"completed_after","kind":"time","help":["Matches jobs that were completed after this time."]},{"name":"completed_before","kind":"time","help":["Matches jobs that were completed before this time."]},{"name":"expire_after","kind":"time","help":["Matches jobs that expire after this time."]},{"name":"expire_before","kind":"time","help":["Matches jobs that expire before this time."]},{"name":"attempt_min","kind":"integer","optional":true,"help":["Matches jobs that have used at least this many attempts."]},{"name":"attempt_max","kind":"integer","optional":true,"help":["Matches jobs that have used at most this many attempts."]},{"name":"unique_key","kind":"text","help":["Matches jobs with this unique key."]},{"name":"batch_id","kind":"text","help":["Matches jobs in the batch with this ID."]},{"name":"worker_id","kind":"text","help":["Matches jobs that this worker is running, or was running when they were cancelled."]},{"name":"parent_id","kind":"text","help":["Matches the children of the job with this ID."]},{"name":"chain_id","kind":"text","help":["Matches jobs in the chain with this ID."]},{"name":"has_errors","kind":"bool","help":["Matches only jobs that have failed at least once."]},{"name":"error_contains","kind":"text","help":["Matches jobs that have an error message containing this text.","ASCII letters match in either case."]},{"name":"job_id_prefix","kind":"text","help":["Matches jobs whose ID starts with this text."]},{"name":"error_group","kind":"text","help":["Matches jobs whose last error belongs to this error group."]},{"name":"queue_prefix","kind":"text","help":["Matches jobs whose queue name starts with this text."]},{"name":"agent","kind":"bool","help":["Matches only agent jobs."]},{"name":"group","kind":"text","help":["Matches jobs in this flow control group."]},{"name":"sequence","kind":"text","help":["Matches jobs with this sequence key."]},{"name":"limit_name","kind":"text","help":["Matches jobs that use the limit with this name."]},{"name":"limit_key","kind":"text","optional":true,"help":["Matches jobs that use this key of the limit {limit_name}, or of any limit if you do not name one.","An empty key matches jobs that use the limit without a key."]}]},
    {"name":"move_to_queue","kind":"text","help":["The queue to move the jobs to.","It is required for the move action."]},
    {"name":"priority","kind":"text","words":["critical","high","normal","3","4","5","6","7","8","9"],"help":["The new priority: critical, high, normal, or a digit from 3 to 9.","It is required for the change_priority action.","Unknown values mean normal."]},
    {"name":"async","kind":"bool","help":["Runs the action as a background task, even if it affects only a few jobs."]},
    {"name":"token","kind":"text","help":["A token from PreviewBulk, which selects the jobs that the preview found.","It takes precedence over {filter}."]},
    {"name":"expected_count","kind":"integer","help":["The number of jobs that you expect to select.","By default the number is not checked."]},
    {"name":"unchanged","kind":"bool","help":["Skips jobs that have changed state, started or finished since the preview, so that no job runs twice by accident.","They are counted as wrong_state.","This option requires {token}."]},
    {"name":"spread_ms","kind":"milliseconds","min":0,"max":86400000,"help":["Spreads the action evenly over this long, as a background task.","Use it to avoid a burst of retries.","By default the action runs as fast as possible."]},
    {"name":"note","kind":"text","help":["An explanation of why you are taking the action.","Its first 256 bytes appear as the reason in each job's event."]},
  ]},
  previewBulk: {"routes":[{"verb":"POST","path":"/api/v1/jobs/bulk/preview","hasBody":true}],"isRead":true,"rowsField":"groups","fields":[
    {"name":"action","kind":"text","required":true,"help":["The action to preview, such as retry or delete.","It determines which of the matching jobs are eligible."]},
    {"name":"filter","kind":"object","required":true,"help":["Selects all jobs that match a search.","The filter needs at least one condition, and unknown conditions are rejected.","To select every job, set attempt_min to 0."],"fields":[{"name":"queue","kind":"text","help":["Matches jobs in this queue."]},{"name":"state","kind":"text","repeated":true,"help":["Matches jobs in any of these states: pending, scheduled, active, retrying, held, completed, dead or cancelled.","Unknown states match no jobs."]},{"name":"priority","kind":"text","words":["critical","high","normal","3","4","5","6","7","8","9"],"help":["Matches jobs with this priority: critical, high, normal, or a digit from 3 to 9.","Unknown values mean normal."]},{"name":"tags","kind":"object","help":["Matches jobs that have all of these tags with these values.","Numbers are compared by value.","Use a dot in the name to match a nested field, as in customer.id."]},{"name":"payload_contains","kind":"text","help":["Matches jobs whose payload contains this text.","ASCII letters match in either case, and there are no wildcards.","JSON escapes in the payload, such as \\u00f1, match the characters that they stand for."]},{"name":"payload_jq","kind":"text","help":["Matches jobs whose payload meets one jq-style condition, such as .user.id == 42.","You can compare with ==, !=, <, <=, > and >=, or use .a | startswith(\"x\"), .list | contains(\"x\") or .list | length > 2.","Write .list[0] for an array element, and quote unusual field names, as in .\"user-id\"."]},{"name":"created_after","kind":"time","help":["Matches jobs that were enqueued after this time."]},{"name":"created_before","kind":"time","help":["Matches jobs that were enqueued before this time."]},{"name":"scheduled_after","kind":"time","help":["Matches jobs whose scheduled time or next retry is after this time."]},{"name":"scheduled_before","kind":"time","help":["Matches jobs whose scheduled time or next retry is before this time."]},{"name":"started_after","kind":"time","help":["Matches jobs whose latest attempt started after this time."]},{"name":"started_before","kind":"time","help":["Matches jobs whose latest attempt started before this time."]},{"name":"completed_after","kind":"time","help":["Matches jobs that were completed after this time."]},{"name":"completed_before","kind":"time","help":["Matches jobs that were completed before this time."]},{"name":"expire_after","kind":"time","help":["Matches jobs that expire after this time."]},{"name":"expire_before","kind":"time","help":["Matches jobs that expire before this time."]},{"name":"attempt_min","kind":"integer","optional":true,"help":["Matches jobs that have used at least this many attempts."]},{"name":"attempt_max","kind":"integer","optional":true,"help":["Matches jobs that have used at most this many attempts."]},{"name":"unique_key","kind":"text","help":["Matches jobs with this unique key."]},{"name":"batch_id","kind":"text","help":["Matches jobs in the batch with this ID."]},{"name":"worker_id","kind":"text","help":["Matches jobs that this worker is running, or was running when they were cancelled."]},{"name":"parent_id","kind":"text","help":["Matches the children of the job with this ID."]},{"name":"chain_id","kind":"text","help":["Matches jobs in the chain with this ID."]},{"name":"has_errors","kind":"bool","help":["Matches only jobs that have failed at least once."]},{"name":"error_contains","kind":"text","help":["Matches jobs that have an error message containing this text.","ASCII letters match in either case."]},{"name":"job_id_prefix","kind":"text","help":["Matches jobs whose ID starts with this text."]},{"name":"error_group","kind":"text","help":["Matches jobs whose last error belongs to this error group."]},{"name":"queue_prefix","kind":"text","help":["Matches jobs whose queue name starts with this text."]},{"name":"agent","kind":"bool","help":["Matches only agent jobs."]},{"name":"group","kind":"text","help":["Matches jobs in this flow control group."]},{"name":"sequence","kind":"text","help":["Matches jobs with this sequence key."]},{"name":"limit_name","kind":"text","help":["Matches jobs that use the limit with this name."]},{"name":"limit_key","kind":"text","optional":true,"help":["Matches jobs that use this key of the limit {limit_name}, or of any limit if you do not name one.","An empty key matches jobs that use the limit without a key."]}]},
  ]},
  getBulkTask: {"routes":[{"verb":"GET","path":"/api/v1/bulk/{id}","hasBody":false}],"isRead":true,"fields":[
    {"name":"id","kind":"text","help":["The ID of the background task."]},
  ]},
  listBulkTasks: {"routes":[{"verb":"GET","path":"/api/v1/bulk","hasBody":false}],"isRead":true,"fields":[
  ]},
  listBulkItems: {"routes":[{"verb":"GET","path":"/api/v1/bulk/{id}/items","hasBody":false}],"isRead":true,"rowsField":"items","paging":{"cursorField":"cursor","nextField":"cursor","pageDefault":1000,"pageMax":10000},"fields":[
    {"name":"id","kind":"text","help":["The ID of the background task."]},
    {"name":"outcome","kind":"text","help":["Shows only jobs with this outcome: done, not_found, wrong_state, refused or waiting.","By default you get all jobs."]},
    {"name":"limit","kind":"integer","help":["The maximum number of jobs per page, from 1 to 10,000.","The default is 1,000."]},
    {"name":"cursor","kind":"text","help":["The cursor from the previous response, to get the next page.","Omit it to get the first page."]},
  ]},
  cancelBulkTask: {"routes":[{"verb":"POST","path":"/api/v1/bulk/{id}/cancel","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"id","kind":"text","required":true,"help":["The ID of the background task."]},
  ]},
  listQueues: {"routes":[{"verb":"GET","path":"/api/v1/queues","hasBody":false}],"isRead":true,"fields":[
    {"name":"trend","kind":"bool","help":["Includes the number of pending jobs for each of the last 30 minutes in the response."]},
  ]},
  getQueue: {"routes":[{"verb":"GET","path":"/api/v1/queues/{name}","hasBody":false}],"isRead":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
    {"name":"trend","kind":"bool","help":["Includes the number of pending jobs for each of the last 30 minutes in the response."]},
  ]},
  pauseQueue: {"routes":[{"verb":"POST","path":"/api/v1/queues/{name}/pause","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
    {"name":"note","kind":"text","help":["An explanation of why you are pausing the queue.","It is recorded in the audit log, and its first 256 bytes appear as the reason in the queue_paused event."]},
  ]},
  resumeQueue: {"routes":[{"verb":"POST","path":"/api/v1/queues/{name}/resume","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
  ]},
  drainQueue: {"routes":[{"verb":"POST","path":"/api/v1/queues/{name}/drain","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
  ]},
  clearQueue: {"routes":[{"verb":"POST","path":"/api/v1/queues/{name}/clear","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
  ]},
  destroyQueue: {"routes":[{"verb":"DELETE","path":"/api/v1/queues/{name}","hasBody":false}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
  ]},
  setConcurrency: {"routes":[{"verb":"POST","path":"/api/v1/queues/{name}/concurrency","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
    {"name":"max","kind":"integer","max":1000000,"help":["The maximum number of the queue's jobs that can run at once.","Pass 0 to remove the limit."]},
  ]},
  setDepthLimit: {"routes":[{"verb":"POST","path":"/api/v1/queues/{name}/depth","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
    {"name":"max","kind":"integer","max":1000000000,"help":["The maximum number of pending, scheduled and retrying jobs in the queue.","Pass 0 to remove the limit."]},
  ]},
  setThrottle: {"routes":[{"verb":"POST","path":"/api/v1/queues/{name}/throttle","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
    {"name":"rate","kind":"integer","min":1,"max":1000000,"help":["The maximum number of jobs that can start within one window."]},
    {"name":"window_ms","kind":"milliseconds","min":1,"max":86400000,"help":["The length of the rate limit's sliding window."]},
  ]},
  removeThrottle: {"routes":[{"verb":"DELETE","path":"/api/v1/queues/{name}/throttle","hasBody":false}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
  ]},
  getClusterStatus: {"routes":[{"verb":"GET","path":"/api/v1/cluster/status","hasBody":false}],"isRead":true,"rowsField":"nodes","fields":[
  ]},
  joinCluster: {"routes":[{"verb":"POST","path":"/api/v1/cluster/join","hasBody":true}],"fields":[
    {"name":"node_id","kind":"text","required":true,"help":["The name of the joining node, as set by its --node-id flag."]},
    {"name":"addr","kind":"text","required":true,"help":["The host:port at which the other nodes can reach the joining node's --raft-bind address."]},
    {"name":"shard","kind":"integer","help":["This flag exists only for clients of Corvo 0.3.","A node always joins all shards."]},
    {"name":"shard_count","kind":"integer","help":["The number of shards that the joining node is configured with.","The default is 1."]},
    {"name":"member","kind":"integer","help":["The random Raft ID that the joining node chose for itself.","Omit it if you are adding a node by hand."]},
    {"name":"client_url","kind":"text","help":["The URL at which clients reach the node, if known."]},
    {"name":"version","kind":"text","help":["The version of Corvo that the node runs, if known."]},
    {"name":"engine_level_max","kind":"integer","help":["The highest version of the job-processing rules (the engine level) that the node supports."]},
    {"name":"probe_key","kind":"text","help":["A one-time key of 64 hexadecimal digits, with which the cluster verifies that it has reached the right node at {addr}."]},
  ]},
  removeNode: {"routes":[{"verb":"DELETE","path":"/api/v1/cluster/nodes/{name}","hasBody":false}],"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the node to remove."]},
  ]},
  transferLeadership: {"routes":[{"verb":"POST","path":"/api/v1/cluster/transfer","hasBody":true}],"fields":[
    {"name":"node_id","kind":"text","help":["The name of the node that should become the leader.","By default, Corvo picks the voting node whose log is most up to date."]},
  ]},
  listWorkers: {"routes":[{"verb":"GET","path":"/api/v1/workers","hasBody":false}],"isRead":true,"fields":[
  ]},
  quietWorker: {"routes":[{"verb":"POST","path":"/api/v1/workers/{id}/quiet","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"id","kind":"text","required":true,"help":["The ID of the worker.","The request applies to every worker with this ID in your namespace, on any host."]},
  ]},
  stopWorker: {"routes":[{"verb":"POST","path":"/api/v1/workers/{id}/stop","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"id","kind":"text","required":true,"help":["The ID of the worker.","The request applies to every worker with this ID in your namespace, on any host."]},
  ]},
  resumeWorker: {"routes":[{"verb":"POST","path":"/api/v1/workers/{id}/resume","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"id","kind":"text","required":true,"help":["The ID of the worker.","The request applies to every worker with this ID in your namespace, on any host."]},
  ]},
  advanceClock: {"routes":[{"verb":"POST","path":"/api/v1/dev/clock","hasBody":true}],"fields":[
    {"name":"duration_ms","kind":"milliseconds","min":0,"max":316224000000,"help":["How long to advance the clock, up to ten years.","The default, 0, only waits for workers to become idle."]},
    {"name":"settle","kind":"bool","optional":true,"help":["Whether to wait for workers to become idle before moving the clock.","The default is true.","Set it to false to let the leases of running jobs expire."]},
  ]},
  listEvents: {"routes":[{"verb":"GET","path":"/api/v1/cluster/events","hasBody":false}],"isRead":true,"rowsField":"events","fields":[
    {"name":"after_seq","kind":"integer","help":["Shows only events with a sequence number above this value.","Use it to resume where you stopped.","By default you start at the oldest stored event."]},
    {"name":"limit","kind":"integer","help":["The maximum number of events to return, from 1 to 1,000.","The default is 100."]},
    {"name":"queues","kind":"text","repeated":true,"help":["Shows only events from these queues.","By default you get events from all queues."]},
    {"name":"job_ids","kind":"text","repeated":true,"help":["Shows only events about these jobs.","By default you get events about all jobs."]},
    {"name":"types","kind":"text","repeated":true,"help":["Shows only events of these types, such as completed or dead.","By default you get all types."]},
  ]},
  putLimit: {"routes":[{"verb":"PUT","path":"/api/v1/limits/{name}","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the limit, which can contain up to 64 letters, digits, dots, dashes and underscores."]},
    {"name":"queues","kind":"text","repeated":true,"required":true,"help":["The queues whose jobs can use the limit.","You must list from 1 to 100 queues."]},
    {"name":"concurrency","kind":"integer","max":1000000000,"help":["The most units that the running jobs of one key can use at once.","A job uses one unit unless it sets a cost.","The value 0 means no concurrency limit."]},
    {"name":"rate","kind":"integer","max":1000000000,"help":["The units that the jobs of one key can use per period, charged when a job starts.","The value 0 means no rate limit."]},
    {"name":"period_ms","kind":"milliseconds","min":0,"max":86400000,"help":["The period of {rate}, up to a day.","The default is one second."]},
    {"name":"burst","kind":"integer","max":1000000000,"help":["The most units that an idle key can save up and then use at once.","The default is what {rate} allows in 100 ms, rounded up."]},
  ]},
  getLimit: {"routes":[{"verb":"GET","path":"/api/v1/limits/{name}","hasBody":false}],"isRead":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the limit."]},
  ]},
  listLimits: {"routes":[{"verb":"GET","path":"/api/v1/limits","hasBody":false}],"isRead":true,"rowsField":"limits","fields":[
  ]},
  deleteLimit: {"routes":[{"verb":"DELETE","path":"/api/v1/limits/{name}","hasBody":false}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the limit."]},
  ]},
  setLimitKey: {"routes":[{"verb":"POST","path":"/api/v1/limits/{name}/keys","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the limit."]},
    {"name":"key","kind":"text","help":["The key that gets its own capacity."]},
    {"name":"concurrency","kind":"integer","optional":true,"max":1000000000,"help":["The key's concurrency limit in units, or 0 for no concurrency limit."]},
    {"name":"rate","kind":"integer","optional":true,"max":1000000000,"help":["The key's rate limit in units per period, or 0 for no rate limit."]},
    {"name":"period_ms","kind":"milliseconds","min":0,"max":86400000,"help":["The period of {rate}, up to a day."]},
    {"name":"burst","kind":"integer","max":1000000000,"help":["The most units that the key can save up and then use at once.","If you set {rate}, the default is what that rate allows in 100 ms, rounded up."]},
  ]},
  pauseLimitKey: {"routes":[{"verb":"POST","path":"/api/v1/limits/{name}/pause","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the limit."]},
    {"name":"key","kind":"text","help":["The key to pause.","The empty key stands for the jobs that use the limit without a key, and not for all keys."]},
    {"name":"duration_ms","kind":"milliseconds","min":0,"max":31622400000,"help":["How long the pause lasts.","By default it lasts until you resume the key.","If the key is already paused, the pause that expires later applies."]},
  ]},
  resumeLimitKey: {"routes":[{"verb":"POST","path":"/api/v1/limits/{name}/resume","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the limit."]},
    {"name":"key","kind":"text","help":["The key to resume."]},
  ]},
  listLimitKeys: {"routes":[{"verb":"GET","path":"/api/v1/limits/{name}/keys","hasBody":false}],"isRead":true,"rowsField":"keys","fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the limit."]},
    {"name":"key","kind":"text","optional":true,"help":["Shows only this key, even if it is not in use."]},
    {"name":"limit","kind":"integer","min":0,"max":1000,"help":["The maximum number of keys to return, from 1 to 1,000.","The default is 100."]},
  ]},
  getThroughput: {"routes":[{"verb":"GET","path":"/api/v1/metrics/throughput","hasBody":false}],"isRead":true,"fields":[
  ]},
  getStats: {"routes":[{"verb":"GET","path":"/api/v1/stats","hasBody":false}],"isRead":true,"rowsField":"points","fields":[
    {"name":"queue","kind":"text","help":["The queue to report on.","By default you get the totals for all queues."]},
    {"name":"from","kind":"time","help":["The start of the period.","The default is one hour ago."]},
    {"name":"to","kind":"time","help":["The end of the period.","The default is the current time."]},
  ]},
  listErrorGroups: {"routes":[{"verb":"GET","path":"/api/v1/errors","hasBody":false}],"isRead":true,"rowsField":"groups","fields":[
    {"name":"queue","kind":"text","help":["Shows only the error groups of this queue.","By default you get the groups of all queues."]},
    {"name":"limit","kind":"integer","help":["The maximum number of groups to return, from 1 to 1,000.","The default is 100."]},
  ]},
  compareErrorGroup: {"routes":[{"verb":"GET","path":"/api/v1/errors/{id}/compare","hasBody":false}],"isRead":true,"rowsField":"facts","fields":[
    {"name":"id","kind":"text","required":true,"help":["The ID of the error group."]},
  ]},
  setErrorGroup: {"routes":[{"verb":"POST","path":"/api/v1/errors/{id}","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"id","kind":"text","required":true,"help":["The ID of the error group."]},
    {"name":"state","kind":"text","words":["open","muted","resolved"],"help":["The group's new state.","If you omit it, the state does not change."]},
    {"name":"note","kind":"text","optional":true,"help":["A note for other operators.","If you omit it, the existing note is kept."]},
  ]},
  poll: {"routes":[{"verb":"POST","path":"/api/v1/live","hasBody":true}],"isRead":true,"fields":[
    {"name":"watch","kind":"object","help":["Selects the data to return, in the same way as a Watch request."],"fields":[{"name":"topics","kind":"text","repeated":true,"words":["overview","queues","workers","cluster","inbox","errors"],"help":["The kinds of data to watch."]},{"name":"job_ids","kind":"text","repeated":true,"help":["The IDs of up to 200 individual jobs to watch."]},{"name":"bulk_ids","kind":"text","repeated":true,"help":["The IDs of up to 20 bulk tasks to watch."]},{"name":"new_jobs","kind":"object","help":["Keeps a running count of the jobs that match this filter, returned as new_jobs.","To count the jobs that are missing from a list on screen, set created_after to the time when you loaded the list."]},{"name":"events","kind":"object","help":["Includes events in the updates.","The filters and the starting position work as they do in WorkerService.Subscribe."]},{"name":"after_index","kind":"integer","help":["The log_index from the last update that you received or from your last write.","The first update is then at least that recent."]}]},
  ]},
  listNamespaces: {"routes":[{"verb":"GET","path":"/api/v1/namespaces","hasBody":false}],"isRead":true,"fields":[
  ]},
  createNamespace: {"routes":[{"verb":"POST","path":"/api/v1/namespaces","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the new namespace.","Use 1 to 63 lower-case letters, digits and dashes, and do not start or end with a dash."]},
    {"name":"shard","kind":"integer","optional":true,"help":["The number of the shard that will store the namespace, starting at 0.","The default is the shard with the fewest namespaces.","A namespace can never change shards, so the request fails if the name was already placed in a different shard, for example by an earlier API key or job."]},
  ]},
  deleteNamespace: {"routes":[{"verb":"DELETE","path":"/api/v1/namespaces/{name}","hasBody":false}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","help":["The name of the namespace."]},
  ]},
  getNamespaceRateLimit: {"routes":[{"verb":"GET","path":"/api/v1/namespaces/{name}/rate-limit","hasBody":false}],"isRead":true,"fields":[
    {"name":"name","kind":"text","help":["The name of the namespace."]},
  ]},
  setNamespaceRateLimit: {"routes":[{"verb":"PUT","path":"/api/v1/namespaces/{name}/rate-limit","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","help":["The name of the namespace."]},
    {"name":"read_rps","kind":"number","optional":true,"help":["The sustained number of read requests allowed per second."]},
    {"name":"read_burst","kind":"number","optional":true,"min":1,"help":["The number of read requests allowed in a burst, before the per-second limit applies."]},
    {"name":"write_rps","kind":"number","optional":true,"help":["The sustained number of write requests allowed per second."]},
    {"name":"write_burst","kind":"number","optional":true,"min":1,"help":["The number of write requests allowed in a burst, before the per-second limit applies."]},
  ]},
  putSchedule: {"routes":[{"verb":"PUT","path":"/api/v1/schedules/{name}","hasBody":true},{"verb":"POST","path":"/api/v1/schedules","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the schedule."]},
    {"name":"cron","kind":"text","required":true,"help":["When the schedule runs.","This is usually a cron expression with five fields (minute, hour, day of month, month and day of week), such as 30 2 * * *.","A sixth field at the start gives the seconds."]},
    {"name":"timezone","kind":"text","help":["The time zone of the cron expression, for example Europe/Madrid.","The default is UTC.","You can also put the zone in the expression, as in CRON_TZ=Europe/Madrid 30 2 * * *."]},
    {"name":"job","kind":"object","required":true,"help":["The job to enqueue on each run.","It cannot use scheduled_at, delay_ms, depends_on or {request_id}."]},
    {"name":"overlap","kind":"text","words":["skip","allow","buffer_one","cancel_previous"],"help":["What to do when a run is due but the previous run's job has not finished.","The default is skip."]},
    {"name":"catch_up","kind":"text","words":["last","none","all"],"help":["What to do about runs that were missed while the server was down.","The default is last."]},
    {"name":"jitter","kind":"duration","help":["Delays each run by a random amount up to this duration, so that schedules do not all start at once.","For example, 30s delays runs by up to 30 seconds.","The maximum is 1h, and the default is no delay."]},
    {"name":"paused","kind":"bool","optional":true,"help":["Pauses the schedule if true, and resumes it if false.","If you omit this flag, an existing schedule stays as it is, and a new schedule is active."]},
    {"name":"description","kind":"text","help":["A human-readable description of the schedule."]},
  ]},
  declareSchedules: {"routes":[{"verb":"PUT","path":"/api/v1/schedule-sets/{name}","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the schedule set, which is usually the name of your application."]},
    {"name":"schedules","kind":"object","repeated":true,"help":["All schedules in the set, each with a different name.","An empty list deletes the set's schedules.","An existing schedule with one of these names joins the set, but the request fails if that schedule belongs to another set.","The individual schedules cannot have {request_id} or {validate_only}."]},
    {"name":"force","kind":"bool","help":["Makes this version of the set take effect immediately, even if a newer version exists.","Use it in a deploy script that declares the set only once."]},
  ]},
  deleteScheduleSet: {"routes":[{"verb":"DELETE","path":"/api/v1/schedule-sets/{name}","hasBody":false}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the schedule set."]},
  ]},
  listSchedules: {"routes":[{"verb":"GET","path":"/api/v1/schedules","hasBody":false}],"isRead":true,"rowsField":"schedules","paging":{"cursorField":"page_token","nextField":"next_page_token","pageDefault":100,"pageMax":1000},"fields":[
    {"name":"limit","kind":"integer","help":["The maximum number of schedules per page, from 1 to 1,000.","The default is 100."]},
    {"name":"page_token","kind":"text","help":["The next_page_token from the previous response, to get the next page.","Omit it to get the first page."]},
  ]},
  getSchedule: {"routes":[{"verb":"GET","path":"/api/v1/schedules/{name}","hasBody":false}],"isRead":true,"fields":[
    {"name":"name","kind":"text","help":["The name of the schedule."]},
  ]},
  deleteSchedule: {"routes":[{"verb":"DELETE","path":"/api/v1/schedules/{name}","hasBody":false}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the schedule."]},
  ]},
  pauseSchedule: {"routes":[{"verb":"POST","path":"/api/v1/schedules/{name}/pause","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the schedule."]},
  ]},
  resumeSchedule: {"routes":[{"verb":"POST","path":"/api/v1/schedules/{name}/resume","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the schedule."]},
  ]},
  runSchedule: {"routes":[{"verb":"POST","path":"/api/v1/schedules/{name}/run","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the schedule."]},
  ]},
  nextRuns: {"routes":[{"verb":"GET","path":"/api/v1/schedules/{name}/next","hasBody":false},{"verb":"GET","path":"/api/v1/next-runs","hasBody":false}],"isRead":true,"rowsField":"runs","fields":[
    {"name":"name","kind":"text","help":["The name of an existing schedule.","Omit it to try out the expression in {cron}."]},
    {"name":"cron","kind":"text","help":["A cron expression or interval to try out, such as 30 2 * * * or @every 5m."]},
    {"name":"timezone","kind":"text","help":["The time zone of the cron expression.","The default is UTC."]},
    {"name":"count","kind":"integer","help":["The number of run times to return, from 1 to 100.","The default is 5."]},
  ]},
  setGroupWeight: {"routes":[{"verb":"POST","path":"/api/v1/queues/{name}/weight","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
    {"name":"group","kind":"text","required":true,"help":["The name of the group."]},
    {"name":"weight","kind":"integer","min":1,"max":1000,"help":["The group's weight, from 1 to 1,000.","Send 1 to restore the default."]},
  ]},
  setGroupDepthLimit: {"routes":[{"verb":"POST","path":"/api/v1/queues/{name}/group-depth","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
    {"name":"max","kind":"integer","min":0,"max":1000000000,"help":["The maximum number of unfinished jobs in each group.","Pass 0 to remove the limit."]},
  ]},
  setAgeing: {"routes":[{"verb":"POST","path":"/api/v1/queues/{name}/ageing","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
    {"name":"ageing_ms","kind":"milliseconds","min":0,"max":31622400000,"help":["The waiting time that makes up for one level of priority.","Pass 0 to turn ageing off."]},
  ]},
  listGroups: {"routes":[{"verb":"GET","path":"/api/v1/queues/{name}/groups","hasBody":false}],"isRead":true,"rowsField":"groups","fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
    {"name":"group","kind":"text","help":["Shows only this group, even if it has no jobs."]},
    {"name":"limit","kind":"integer","min":0,"max":1000,"help":["The maximum number of groups to return, from 1 to 1,000.","The default is 100."]},
  ]},
  getDemand: {"routes":[{"verb":"GET","path":"/api/v1/demand","hasBody":false}],"isRead":true,"fields":[
    {"name":"queues","kind":"text","repeated":true,"required":true,"help":["The queues to count, from 1 to 100.","A queue that does not exist counts as 0."]},
    {"name":"max","kind":"integer","min":0,"max":10000,"help":["The most jobs with limits or a group that runnable counts, up to 10,000.","The default is 1,000."]},
  ]},
  setRetention: {"routes":[{"verb":"POST","path":"/api/v1/queues/{name}/retention","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
    {"name":"completed_ms","kind":"milliseconds","optional":true,"min":0,"max":3162240000000,"help":["How long completed jobs are kept.","With 0, they are deleted within about a second."]},
    {"name":"dead_ms","kind":"milliseconds","optional":true,"min":0,"max":3162240000000,"help":["How long dead jobs are kept.","With 0, they are deleted within about a second."]},
    {"name":"cancelled_ms","kind":"milliseconds","optional":true,"min":0,"max":3162240000000,"help":["How long cancelled jobs are kept.","With 0, they are deleted within about a second."]},
    {"name":"max_bytes","kind":"integer","optional":true,"min":0,"help":["The most disk space that the queue's finished jobs may use, in bytes.","Above it, the oldest finished jobs are deleted early.","Unfinished jobs are never deleted.","Pass 0 to remove the limit."]},
  ]},
  removeRetention: {"routes":[{"verb":"DELETE","path":"/api/v1/queues/{name}/retention","hasBody":false}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
  ]},
  setTextIndex: {"routes":[{"verb":"POST","path":"/api/v1/queues/{name}/text-index","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"name","kind":"text","required":true,"help":["The name of the queue."]},
    {"name":"enabled","kind":"bool","help":["Whether to index the words in the queue's payloads.","Existing jobs are indexed in the background."]},
  ]},
  listSubscriptions: {"routes":[{"verb":"GET","path":"/api/v1/subscriptions","hasBody":false}],"isRead":true,"rowsField":"subscriptions","paging":{"cursorField":"cursor","nextField":"cursor","pageDefault":100,"pageMax":500},"fields":[
    {"name":"limit","kind":"integer","help":["The maximum number of subscriptions per page, from 1 to 500.","The default is 100."]},
    {"name":"cursor","kind":"text","help":["The cursor from the previous response, to get the next page.","Omit it to get the first page."]},
  ]},
  createSubscription: {"routes":[{"verb":"POST","path":"/api/v1/subscriptions","hasBody":true}],"hasDryRun":true,"fields":[
    {"name":"url","kind":"text","required":true,"help":["The HTTP or HTTPS URL that receives the notifications.","Loopback and private network addresses are rejected, unless the server was started with --webhook-allow-private."]},
    {"name":"queues","kind":"text","repeated":true,"help":["The queues to be notified about, which do not have to exist yet.","By default the subscription covers all queues in the namespace."]},
    {"name":"mode","kind":"text","words":["fanout","group","hash"],"help":["Which of a queue's subscribers get each notification.","With fanout, the default, all of them do.","With group, the subscribers in each group take turns.","With hash, a single subscriber is notified, and Corvo picks a different one each minute."]},
    {"name":"group","kind":"text","help":["The name of the subscriber's group, for the group mode.","Subscribers that omit the name form one group together."]},
    {"name":"min_interval_seconds","kind":"seconds","min":0,"max":86400,"help":["The minimum time between two notifications, in seconds.","The default is 5.","A notification that would come sooner is postponed, and is sent only if the queue still has pending jobs."]},
    {"name":"ttl_seconds","kind":"seconds","min":0,"max":2678400,"help":["How many seconds from now the subscription should expire.","The default is 300.","If your credentials expire sooner, the subscription expires with them, but not before 300 seconds have passed."]},
    {"name":"secret","kind":"text","help":["A secret that Corvo uses to sign the notifications, in the same way as webhook deliveries.","Without a secret, notifications are not signed."]},
  ]},
  renewSubscription: {"routes":[{"verb":"POST","path":"/api/v1/subscriptions/{id}/renew","hasBody":true}],"hasDryRun":true,"fields":[
    {"name":"id","kind":"text","required":true,"help":["The ID of the subscription."]},
    {"name":"ttl_seconds","kind":"seconds","min":0,"max":2678400,"help":["How many seconds from now the subscription should expire.","The default is 300.","If your credentials expire sooner, the subscription expires with them, but not before 300 seconds have passed."]},
  ]},
  deleteSubscription: {"routes":[{"verb":"DELETE","path":"/api/v1/subscriptions/{id}","hasBody":false}],"hasDryRun":true,"fields":[
    {"name":"id","kind":"text","required":true,"help":["The ID of the subscription."]},
  ]},
  listWebhooks: {"routes":[{"verb":"GET","path":"/api/v1/webhooks","hasBody":false}],"isRead":true,"fields":[
  ]},
  setWebhook: {"routes":[{"verb":"POST","path":"/api/v1/webhooks","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"id","kind":"text","help":["The ID of the webhook to update.","If you omit it, Corvo creates a webhook with a generated ID."]},
    {"name":"url","kind":"text","required":true,"help":["The HTTP or HTTPS URL that receives the events.","Write international host names in Punycode.","Loopback and private network addresses are rejected, unless the server was started with --webhook-allow-private."]},
    {"name":"events","kind":"text","repeated":true,"help":["The event types to send, such as completed or dead.","The names are not case-sensitive.","The default is *, which means all types."]},
    {"name":"secret","kind":"text","optional":true,"help":["A secret that Corvo uses to sign deliveries.","Omit it to keep the current secret, or pass an empty string to remove the secret."]},
    {"name":"enabled","kind":"bool","optional":true,"help":["Whether the webhook receives events.","If you omit this flag, a new webhook is enabled, and an existing webhook stays as it is."]},
    {"name":"retry_limit","kind":"integer","max":100,"help":["The maximum number of delivery attempts per event.","The default is 3."]},
    {"name":"queues","kind":"text","repeated":true,"help":["Sends only the events from these queues.","By default the webhook receives events from all queues."]},
    {"name":"generate_secret","kind":"bool","help":["Makes the server generate a signing secret and return it in the response."]},
  ]},
  deleteWebhook: {"routes":[{"verb":"DELETE","path":"/api/v1/webhooks/{id}","hasBody":false}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"id","kind":"text","required":true,"help":["The ID of the webhook."]},
  ]},
  listWebhookDeliveries: {"routes":[{"verb":"GET","path":"/api/v1/webhooks/{id}/deliveries","hasBody":false}],"isRead":true,"rowsField":"deliveries","fields":[
    {"name":"id","kind":"text","help":["The ID of the webhook."]},
    {"name":"state","kind":"text","words":["pending","dead"],"help":["Shows only deliveries in this state.","By default you get both pending and dead deliveries."]},
    {"name":"limit","kind":"integer","help":["The maximum number of deliveries to return, from 1 to 1,000.","The default is 100."]},
  ]},
  redeliverWebhook: {"routes":[{"verb":"POST","path":"/api/v1/webhooks/{id}/redeliver","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"id","kind":"text","required":true,"help":["The ID of the webhook."]},
    {"name":"event_ids","kind":"text","repeated":true,"help":["The IDs of the events to retry.","By default, all of the webhook's dead letters are retried."]},
  ]},
  testWebhook: {"routes":[{"verb":"POST","path":"/api/v1/webhooks/{id}/test","hasBody":true}],"hasRequestId":true,"hasDryRun":true,"fields":[
    {"name":"id","kind":"text","required":true,"help":["The ID of the webhook."]},
  ]},
} as const;

export const declaredCommands = [
  {"method":"deleteApprovalPolicy","command":"approval-policy delete <id>","example":["apol_18a3f7c2e41b9a000000000c41"],"summary":"delete an approval policy","note":["Jobs that the policy has already held stay held until you approve or reject them."],"success":["approval policy deleted: {id}"],"resource":"approval-policies","groupSummary":"inspect and replays agent jobs, and manages approval policies"},
  {"method":"deleteRole","command":"roles delete <name>","example":["pauser"],"summary":"delete a custom role and remove it from all API keys","note":["The request succeeds even if the role does not exist."],"success":["Role {name} deleted"],"resource":"auth","groupSummary":"manage API keys, roles and single sign-on, and provides the audit log"},
  {"method":"getJob","command":"inspect <job...>","example":["job_18a3f7c2e41b9a000000000c41","job_18a3f7c2e41b9a000000000c41 -o json | jq .errors","- < ids.txt"],"summary":"show all details of a job, as JSON","resource":"jobs","groupSummary":"inspect and changes individual jobs"},
  {"method":"cancelJob","command":"cancel <job...>","example":["job_18a3f7c2e41b9a000000000c41","- --note INC-4412 < ids.txt"],"summary":"cancel unfinished jobs","note":["If a job is running, its worker finds out at once, or with its next heartbeat at the latest. Until then, the job's status is cancelling."],"success":["Job {job_id}: {status}"],"resource":"jobs","groupSummary":"inspect and changes individual jobs"},
  {"method":"holdJob","command":"hold <job...>","example":["job_18a3f7c2e41b9a000000000c41","- --note INC-4412 < ids.txt"],"summary":"hold jobs until they are approved or rejected","note":["A held job does not run. Use corvo approve to release it, or corvo reject to mark it as dead."],"success":["Job {job_id} held"],"resource":"jobs","groupSummary":"inspect and changes individual jobs"},
  {"method":"approveJob","command":"approve <job...>","example":["job_18a3f7c2e41b9a000000000c41","- --note INC-4412 < ids.txt"],"summary":"approve held jobs","note":["An approved job goes to the back of its queue. If it is scheduled for later, it waits until then."],"success":["Job {job_id} approved"],"resource":"jobs","groupSummary":"inspect and changes individual jobs"},
  {"method":"createBatch","command":"batch create","example":["--callback reports.done","--callback reports.done --callback-payload '{\"report\": 7}' -o name"],"summary":"create an empty batch, then add jobs with corvo enqueue --batch","note":["You can add jobs until you run corvo batch seal. The callback job is enqueued once the batch is sealed and all of its jobs have finished."],"flags":"callback=callback_queue","omit":"callback_options","success":["Batch opened: {batch_id}"],"name":"{batch_id}","resource":"batch","groupSummary":"manage groups of related jobs"},
  {"method":"sealBatch","command":"batch seal <batch=batch_id>","example":["batch_18a3f7c2e41b9a000000000c41"],"summary":"seal a batch, so that no more jobs can be added to it","note":["If the batch is empty or all of its jobs have already finished, Corvo enqueues the callback job immediately. Sealing a batch again has no effect."],"success":["Batch {status}; callback {callback_job.id}","Batch {status}"],"resource":"batch","groupSummary":"manage groups of related jobs"},
  {"method":"listBatches","command":"batch list","example":["","--state running -o name"],"summary":"list batches, newest first","columns":"BATCH=id, state, total, pending, succeeded, failed, cancelled, deleted, CALLBACK=callback_queue, CREATED=created_at","empty":"No batches","rowKinds":{"id":"text","state":"text","total":"integer","pending":"integer","succeeded":"integer","failed":"integer","cancelled":"integer","deleted":"integer","callback_queue":"text","callback_payload":"json","callback_job_id":"text","created_at":"time","completed_at":"time"},"resource":"batches","groupSummary":"manage groups of related jobs"},
  {"method":"listBulkTasks","command":"operations","summary":"list the bulk operations from the last 24 hours","note":["To inspect or cancel one operation, use corvo op."],"columns":"OPERATION=id, action, status, DONE={processed}/{total}, CHANGED=affected, STARTED=created_at","empty":"No bulk operations","alias":["ops"],"rowKinds":{"id":"text","status":"text","action":"text","total":"integer","processed":"integer","affected":"integer","errors":"integer","error":"text","created_at":"time","updated_at":"time","finished_at":"time","skipped":"object","move_to_queue":"text","priority":"text","principal":"text","note":"text","spread_ms":"milliseconds"},"resource":"bulk","groupSummary":"apply one action, such as a retry or a deletion, to many jobs"},
  {"method":"listBulkItems","command":"op items <operation=id>","example":["bulk_m3w_1","bulk_m3w_1 --outcome wrong_state"],"summary":"list what a bulk operation did to each job","columns":"JOB=job_id, outcome","empty":"No jobs","rowKinds":{"job_id":"text","outcome":"text"},"resource":"bulk","groupSummary":"apply one action, such as a retry or a deletion, to many jobs"},
  {"method":"pauseQueue","command":"pause <queue=name>","example":["emails.send","emails.send --note INC-4412"],"summary":"pause a queue, so that workers receive no jobs from it","note":["You can still enqueue jobs, and running jobs finish normally. Use corvo resume to start processing again."],"success":["Queue {name} paused"],"resource":"queues","groupSummary":"inspect, pauses, limits and deletes queues"},
  {"method":"resumeQueue","command":"resume <queue=name>","example":["emails.send"],"summary":"resume a paused or drained queue","success":["Queue {name} resumed"],"resource":"queues","groupSummary":"inspect, pauses, limits and deletes queues"},
  {"method":"setConcurrency","command":"concurrency <queue=name> <max>","example":["emails.send 10","emails.send none"],"summary":"limit how many of a queue's jobs run at once, across all workers","note":["Pass 0 or none to remove the limit. Jobs that are already running are not interrupted."],"success":["Queue {name}: at most {max} active jobs","Queue {name}: no limit on active jobs"],"resource":"queues","groupSummary":"inspect, pauses, limits and deletes queues"},
  {"method":"setDepthLimit","command":"depth <queue=name> <max>","example":["emails.send 100000","emails.send none"],"summary":"set a queue's maximum size, above which new jobs are rejected","note":["The limit counts waiting jobs. Pass 0 or none to remove it. Jobs that are already in the queue are kept. Retries, and jobs that the server enqueues itself, are never rejected."],"success":["Queue {name}: at most {max} waiting jobs","Queue {name}: no limit on waiting jobs"],"resource":"queues","groupSummary":"inspect, pauses, limits and deletes queues"},
  {"method":"transferLeadership","command":"cluster transfer [name=node_id]","example":["","node-2"],"summary":"make another node the leader, for example before maintenance","note":["If you do not name a node, the most up-to-date follower takes over. A leader also hands over automatically when it receives SIGTERM.","On a sharded server, this command transfers only the leadership of shard 0. The cluster balances the other shards' leaders automatically."],"success":["Node {leader_id} leads"],"name":"{leader_id}","resource":"cluster","groupSummary":"report on the cluster, adds and removes nodes, and lists and controls workers"},
  {"method":"quietWorker","command":"worker quiet <id>","example":["w-1"],"summary":"stop giving new jobs to a worker, and let it finish its running jobs","note":["The worker gets no new jobs until you run corvo worker resume, the worker exits, or 7 days have passed. Restarting the server does not resume it.","If the worker's API key is limited to certain queues, this command stays in effect after the worker exits. Run corvo worker resume before you restart it."],"success":["Worker {id} is quiet and gets no new jobs"],"resource":"workers","groupSummary":"report on the cluster, adds and removes nodes, and lists and controls workers"},
  {"method":"stopWorker","command":"worker stop <id>","example":["w-1"],"summary":"ask a worker to finish its running jobs and exit","note":["A worker that does not support this command keeps running, but it gets no new jobs.","If the worker's API key is limited to certain queues, this command stays in effect after the worker exits. Run corvo worker resume before you restart it."],"success":["Worker {id} was asked to stop"],"resource":"workers","groupSummary":"report on the cluster, adds and removes nodes, and lists and controls workers"},
  {"method":"resumeWorker","command":"worker resume <id>","example":["w-1"],"summary":"let a worker fetch jobs again after corvo worker quiet","note":["If the worker has already exited, you must restart it yourself."],"success":["Worker {id} can fetch jobs again"],"resource":"workers","groupSummary":"report on the cluster, adds and removes nodes, and lists and controls workers"},
  {"method":"deleteLimit","command":"limit delete <name>","example":["tenant"],"summary":"delete a limit and the settings of its keys","note":["A limit cannot be deleted while unfinished jobs use it. List those jobs with corvo list --limit-name <name>."],"success":["Limit {name} deleted"],"resource":"limits","groupSummary":"manage limits, such as two jobs at a time per customer or ten calls per second per account"},
  {"method":"setErrorGroup","command":"error note <group=id> <text=note>","example":["v1:0123456789abcdef 'see INC-4412'"],"summary":"attach a note to an error group; an empty note deletes it","omit":"state","success":["Note saved for group {id}"],"resource":"errors","groupSummary":"provide statistics on queue activity, and groups similar errors"},
  {"method":"createNamespace","command":"namespaces create <name>","example":["globex","globex --shard 0"],"summary":"create a namespace","note":["A namespace stays in its shard permanently, even if you delete and recreate it. Corvo assigns a shard automatically when a namespace gets its first key or job. To choose the shard yourself, create the namespace before you use it."],"success":["Namespace {name} created in shard {shard}","Namespace {name} created"],"resource":"namespaces","groupSummary":"manage namespaces and their rate limits"},
  {"method":"deleteNamespace","command":"namespaces delete <name>","example":["acme"],"summary":"remove a namespace from the list, without deleting its jobs or API keys","note":["Its API keys, queues and jobs are not deleted. You cannot delete the default namespace."],"success":["Namespace {name} deleted"],"resource":"namespaces","groupSummary":"manage namespaces and their rate limits"},
  {"method":"deleteScheduleSet","command":"schedule delete-set <set=name>","example":["reports"],"summary":"delete a named set of schedules, but keep the jobs they enqueued","note":["Stop any workers that declare the set first. Otherwise they will recreate it."],"success":["Set {name} deleted"],"resource":"schedule-sets","groupSummary":"manage schedules, which enqueue a job at the times given by a cron expression or at a fixed interval"},
  {"method":"getSchedule","command":"schedule show <name>","example":["nightly"],"summary":"show a schedule with its next run time and statistics","resource":"schedules","groupSummary":"manage schedules, which enqueue a job at the times given by a cron expression or at a fixed interval"},
  {"method":"deleteSchedule","command":"schedule delete <name>","example":["nightly"],"summary":"delete a schedule","note":["Jobs that the schedule has already created are not affected."],"success":["Schedule {name} deleted"],"resource":"schedules","groupSummary":"manage schedules, which enqueue a job at the times given by a cron expression or at a fixed interval"},
  {"method":"pauseSchedule","command":"schedule pause <name>","example":["nightly"],"summary":"pause a schedule and skip its runs until you resume it","note":["Any run that is waiting for its jitter or for the previous job is skipped."],"success":["Schedule {name} paused"],"resource":"schedules","groupSummary":"manage schedules, which enqueue a job at the times given by a cron expression or at a fixed interval"},
  {"method":"resumeSchedule","command":"schedule resume <name>","example":["nightly"],"summary":"resume a paused schedule from its next run","note":["Runs that were due during the pause are not made up."],"success":["Schedule {name} resumed"],"resource":"schedules","groupSummary":"manage schedules, which enqueue a job at the times given by a cron expression or at a fixed interval"},
  {"method":"runSchedule","command":"schedule run <name>","example":["nightly"],"summary":"enqueue a schedule's job now","note":["The job is enqueued even if the schedule is paused or its previous job is still running. The regular run times do not change."],"success":["{merged}No job was added: the run was merged into {job_id}, the latest job of its sequence","{duplicate}No job was added, because {job_id} holds the unique key","Job enqueued: {job_id} (schedule {name})"],"name":"{job_id}","resource":"schedules","groupSummary":"manage schedules, which enqueue a job at the times given by a cron expression or at a fixed interval"},
  {"method":"setGroupWeight","command":"weight <queue=name> <group> <weight>","example":["emails.send acme 3","emails.send acme 1"],"summary":"set a group's share of a queue's workers","note":["While both have jobs waiting, a group with weight 3 gets three times the share of a group with the default weight of 1. The weight can be up to 1,000, and also applies to jobs that are already waiting."],"success":["Queue {name}: group {group} has weight {weight}"],"resource":"queues","groupSummary":"control how the groups and priorities of a queue share its workers, and reports the demand for autoscalers"},
  {"method":"setGroupDepthLimit","command":"group-depth <queue=name> <max>","example":["emails.send 10000","emails.send none"],"summary":"set the maximum size of each group in a queue, above which the group's new jobs are rejected","note":["The limit counts a group's unfinished jobs, so that one group cannot fill the queue. Pass 0 or none to remove it. Jobs that are already in the queue are kept."],"success":["Queue {name}: at most {max} unfinished jobs in each group","Queue {name}: no limit on the size of a group"],"resource":"queues","groupSummary":"control how the groups and priorities of a queue share its workers, and reports the demand for autoscalers"},
  {"method":"createSubscription","command":"subscription create <url>","example":["https://workers.example.com/wake --queue emails.send","https://workers.example.com/wake --mode group --group mailers","https://workers.example.com/wake --ttl-seconds 3600 -o name"],"summary":"notify a URL when jobs become available in a queue","note":["A notification only tells a worker that jobs are available. The worker must still fetch them. Failed notifications are not retried."],"flags":"queue=queues","success":["Subscription {id} created; it expires at {expires_at} unless it is renewed"],"name":"{id}","resource":"subscriptions","groupSummary":"manage subscriptions, which wake up workers that cannot keep a fetch open, such as serverless functions"},
  {"method":"renewSubscription","command":"subscription renew <id>","example":["3f2b8c1e-7a54-4d09-9b6e-52c0a1d4e8f7","3f2b8c1e-7a54-4d09-9b6e-52c0a1d4e8f7 --ttl-seconds 3600"],"summary":"extend a subscription's lifetime","note":["If several renewals arrive at once, one of them takes effect, and all of them return its expiry time."],"success":["Subscription {id} renewed; it expires at {expires_at}"],"resource":"subscriptions","groupSummary":"manage subscriptions, which wake up workers that cannot keep a fetch open, such as serverless functions"},
  {"method":"deleteSubscription","command":"subscription delete <id>","example":["3f2b8c1e-7a54-4d09-9b6e-52c0a1d4e8f7 -y"],"summary":"delete a subscription","note":["An admin of the default namespace can delete subscriptions in any namespace."],"confirm":"Delete subscription {id}?","success":["Subscription {id} deleted"],"resource":"subscriptions","groupSummary":"manage subscriptions, which wake up workers that cannot keep a fetch open, such as serverless functions"},
  {"method":"deleteWebhook","command":"webhook delete <id>","example":["wh_18a3f7c2e41b9a000000000c41 -y"],"summary":"delete a webhook and discard its pending deliveries","note":["The request succeeds even if the webhook does not exist."],"confirm":"Delete webhook {id} and its undelivered events?","success":["Webhook {id} deleted"],"resource":"webhooks","groupSummary":"manage webhooks, which send events to your HTTP endpoint"},
  {"method":"listWebhookDeliveries","command":"webhook deliveries <id>","example":["wh_18a3f7c2e41b9a000000000c41","wh_18a3f7c2e41b9a000000000c41 --state dead -o name"],"summary":"list a webhook's pending and failed deliveries","note":["A dead letter is a delivery that failed on every attempt."],"columns":"EVENT=event_id, state, type, JOB=job_id, queue, attempts, at, ERROR=last_error","empty":"No pending or failed deliveries","rowKinds":{"event_id":"text","seq":"integer","type":"text","job_id":"text","queue":"text","at":"time","state":"text","attempts":"integer","last_status_code":"integer","last_error":"text","dead_at":"time"},"resource":"webhooks","groupSummary":"manage webhooks, which send events to your HTTP endpoint"},
  {"method":"testWebhook","command":"webhook test <id>","example":["wh_18a3f7c2e41b9a000000000c41"],"summary":"send a test event to a webhook","success":["Test event {event_id} queued. Run corvo webhook list to see whether it was delivered"],"name":"{event_id}","resource":"webhooks","groupSummary":"manage webhooks, which send events to your HTTP endpoint"},
] as const;
