// The text of `corvo help TOPIC`, for topics that are not commands.

export const helpTopics: Readonly<Record<string, string>> = {
  "exit-codes": `Exit codes:
  0    The command succeeded.
  1    The command failed for a reason that has no code of its own.
  2    An argument or option is invalid.
  3    The job, queue or other resource was not found.
  4    You are not authenticated, or you do not have permission.
  5    The request conflicts with the current state, for example because the
       job has already finished or its fencing token is out of date.
  6    The server is unreachable, overloaded or without a leader, or the command
       timed out. You can try again.
  7    The command succeeded for some jobs and failed for others.
  8    A limit or budget was exceeded.
  9    A job that you waited for can no longer reach the requested state.
  10   corvo apply --dry-run has found a difference.
  130  The command was interrupted, for example with Ctrl-C.

Set CORVO_EXIT_CODES=legacy to make every failure exit with code 1.
`,
  environment: `Environment variables:
  CORVO_SERVER       Server URL, or several separated by commas
                     (default: http://localhost:8080)
  CORVO_API_KEY      API key to authenticate with
  CORVO_CA_CERT      PEM file with the certificate authorities to trust
  CORVO_CLIENT_CERT  PEM file with a client certificate for mutual TLS
  CORVO_CLIENT_KEY   PEM file with the client certificate's private key
  CORVO_NAMESPACE    Namespace to use (default: the API key's namespace)
  CORVO_CONTEXT      Saved context to use (see corvo context list)
  CORVO_OUTPUT       Output format when you do not pass -o (default: table)
  CORVO_TIMEOUT      How long to wait for a response (default: 30s)
  CORVO_NO_PROMPT    Set to any value to turn off interactive prompts
  CORVO_CONFIG_DIR   Directory for saved contexts (default: ~/.config/corvo)
  CORVO_CACHE_DIR    Directory into which the executable unpacks its files (default: ~/.cache/corvo)
  CORVO_EXIT_CODES   Set to legacy to make every failure exit with code 1
  NO_COLOR           Set to any value to turn off colors, as TERM=dumb does
  FORCE_COLOR        Set to 1 to use colors in a pipe (or use CLICOLOR_FORCE)

Flags override environment variables, which override the current context.

You can also set each flag of corvo server as a variable. For example,
--data-dir becomes CORVO_DATA_DIR.
`,
  filters: `You can select jobs for corvo search, corvo list and corvo bulk with flags such
as --queue and --state, or with a --where expression. Separate the conditions of
an expression with spaces. A job must match all of them.

Conditions:
  queue:emails.send    The job is in this queue.
  queue:emails.*       The queue's name starts with "emails.".
  queue:"pay*"         The queue is named pay*. In quotes, * is not a wildcard.
  state:dead,held      The job is in one of these states.
  hold:question,policy The job's first hold has one of these kinds.
  step:translate/*     The job is waiting at this step (see corvo job waiting-steps).
  waiting_for:signal   It waits for a signal, sleep, question, child, race or attempt.
  waiting>1h           It has been waiting at a step for more than an hour.
  priority:high        The job has this priority.
  tag.tenant:acme      The job has the tag tenant=acme.
  payload.user.id:42   The payload has 42 or "42" there. Also: > >= < <=
  payload.zip:"1010"   In quotes, a value matches only a string.
  payload."a b"[0]:x   Quote a field's name if it has a space, a dot or a colon.
  payload~"ada"        The payload contains this text.
  error~"timed out"    One of the job's errors contains this text.
  attempt>=3           The job has had at least 3 attempts. Also: > < <= :
  age>1d               The job was created more than a day ago.
  age<10m              The job was created in the last 10 minutes.
  created>=TIME        The job was created at this time or later. Also: > < <=
                       Write 2026-05-01T09:30Z or 2026-05-01T11:30+02:00.
  started<TIME         Its latest attempt started before this time.
  completed<TIME       It was completed before this time.
  scheduled<TIME       It is scheduled, or will be retried, before this time.
  id:job_18a3          The job's ID starts with this text.
  key:KEY              The job has this unique key.
  idempotency:KEY      The job has this idempotency key.
  batch:ID, chain:ID   The job belongs to this batch or chain.
  parent:ID            The job is a child of this job.
  worker:ID            This worker is running the job, or was the last to run it.
  error_group:ID       The job's last error is in this error group.
  error_message:"..."  The job's last error has exactly this message.
  group:acme           The job is in this flow control group.
  sequence:KEY         The job has this sequence key.
  limit:tenant         The job uses this limit.
  limit_key:acme       The job uses this key of that limit, or of any limit.

Examples:
  corvo list --where 'state:dead tag.tenant:acme age>1d'
  corvo list --where 'created>=2026-05-01T09:30Z created<2026-05-01T10:00Z'
  corvo bulk retry --where 'queue:emails.* state:dead error~"timed out"'
`,
  output: `Choose an output format with -o FORMAT:
  table    Aligned columns (the default). A terminal shows times as ages. A pipe
           gets RFC 3339 timestamps, and values are never truncated.
  wide     A table with additional columns.
  json     The server's JSON response, unmodified.
  ndjson   One JSON object per line.
  yaml     The server's response as YAML.
  csv      The table's columns as comma-separated values.
  name     Only IDs or names, one per line, for piping into another command.

Use --fields to choose a table's columns, and --no-headers to omit its header.

Data goes to standard output. Errors, hints and progress go to standard error.
Use -q to print only data and errors.

Examples:
  corvo list --fields id,state,tags.tenant
  corvo list --state dead -o name | corvo retry -
`,
};
