"""The process pool, which runs the handlers that have `process=True`.

`pool` is the worker's side and `child` is the side of a handler's process. `launcher` starts the processes, and
`messages` defines what they exchange with the worker. Only the worker talks to the server.

General pools such as `ProcessPoolExecutor` only send a call and receive its result. A handler also makes requests and
is cancelled while it runs, and the worker has to know that a process is ready before it leases a job.
"""
