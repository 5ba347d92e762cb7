"""The worker as applications see it: its handlers, its life cycle and its shutdown signals."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Generator, Iterable
from contextlib import AbstractAsyncContextManager, ExitStack, nullcontext
from typing import Any, Literal, Self

from .._client.client import Client
from .._core.conversions import Duration
from .._core.threads import post
from .._jobs.job import JobDefinition, OnError
from ..pool.options import ProcessLifespan, pool_options
from ..steps.context import current_job
from .attempt import AroundJob, Middleware
from .deliveries import Deliveries, Handling
from .health import Health
from .heartbeats import Heartbeats
from .process import by_queue
from .queue_set import QueueSet
from .schedule_set import ScheduleSet
from .signals import stopping_signals
from .worker_options import WorkerEvent, log_event, reject_async, worker_options


class _Stopped:
    """The result of `Worker.stop`. Unlike a coroutine, it causes no warning if nobody awaits it."""

    def __init__(self, ended: asyncio.Event | None) -> None:
        self._ended = ended

    def __await__(self) -> Generator[Any]:
        if self._ended:
            yield from self._ended.wait().__await__()


class Worker:
    """Fetches jobs and runs their handlers.

    Call `await Worker(client, [resize]).run()`, or use `async with Worker(client, [resize]):` to run it in the
    background. A job can run more than once, for example after a crash, so make your handlers idempotent.
    """

    def __init__(
        self,
        client: Client,
        jobs: Iterable[JobDefinition[Any, Any]],
        *,
        concurrency: int = 10,
        prefetch: int | None = None,
        lease: Duration = 60,
        wait: Duration = 5,
        order: Literal["fair", "strict"] = "fair",
        shutdown_timeout: Duration = 25,
        stuck_grace: Duration = 30,
        shutdown_signals: bool = True,
        worker_id: str | None = None,
        hostname: str | None = None,
        health: str | None = None,
        schedule_set: str | None = None,
        lifespan: Callable[[], AbstractAsyncContextManager[Any]] | None = None,
        processes: int | None = None,
        process_max_jobs: int | None = None,
        process_max_memory: str | None = None,
        process_lifespan: ProcessLifespan | None = None,
        setup_timeout: Duration = 120,
        kill_grace: Duration = 5,
        around_job: AroundJob | None = None,
        on_error: OnError | None = None,
        on_event: Callable[[WorkerEvent], None] = log_event,
    ) -> None:
        """Creates a worker, which does nothing until you run it. Durations are seconds or a `timedelta`.

        Args:
            client: A client from `connect`. Several workers can share it.
            jobs: The definitions from `@corvo.job` to run: one for each queue or pattern, and at most 10,000.
            concurrency: The maximum number of jobs that this worker runs at the same time, 1 to 10,000.
            prefetch: How many jobs to fetch beyond the free slots, 0 to 10,000. By default, the worker fetches only as
                many as it can start within 5 ms of measured handler time, at most 100, and releases those that have
                waited for 250 ms. A number turns this off, and those jobs wait as long as it takes. Nothing is
                fetched ahead for a minute after a job with limits, a group or a time limit. The process pool looks
                40 ms ahead.
            lease: How long a job stays reserved for this worker without a heartbeat, 3 to 86,400 seconds. If the worker
                crashes, its jobs are retried after this time. It does not limit how long a handler can run, because a
                thread renews the leases, even while the event loop is blocked.
            wait: How long each fetch request waits for a job when the queues are empty, up to 60 seconds. With a longer
                wait, the worker takes longer to notice a connection that has gone silent.
            order: With `fair`, the queues take turns, or share the worker by their jobs' option `weight`. With
                `strict`, a queue is served only when all queues before it in `jobs` are empty.
            shutdown_timeout: How long running jobs may take to finish during a shutdown. After that, their handlers are
                cancelled and the jobs are released. The default fits into Kubernetes' grace period of 30 seconds.
            stuck_grace: How long a cancelled handler may keep running and keep its lease, before the worker
                gives it up and reuses its slot, up to a day. `/livez` fails when all slots have stuck handlers.
            shutdown_signals: Whether `run` drains the worker at SIGTERM and SIGINT. The process then reacts to the
                signal as it would without the worker, unless it ends by itself. A second signal, at least 1 s later,
                ends the process at once. This works only in the main thread.
            worker_id, hostname: The names that the dashboard shows for this worker, each at most 255 bytes. Default:
                `host:pid` and this machine's name.
            health: An address such as `:8081` at which to serve `/livez`, `/readyz` and `/metrics`. Default: off.
            schedule_set: The name under which the worker declares the schedules of its jobs, usually that of your
                application. The server deletes the schedules of this set that are no longer declared. It is required
                if a job has a schedule, and `""` declares nothing.
            lifespan: An async context manager that yields what handlers share, such as a connection pool. Handlers read
                it from `job.state`.
            processes: The size of the pool that runs handlers with `process=True`, at most `concurrency`. By default,
                the pool starts with one process and grows whenever all of its processes are busy.
            process_max_jobs: Replaces a process of the pool after this many jobs. Default: no limit.
            process_max_memory: Replaces a process of the pool that uses more memory than this after a job, such as
                `"512MiB"`. Default: no limit.
            process_lifespan: A context manager, asynchronous or not, that each process of the pool enters before its
                first job. It yields `job.state` for that process. Default: `lifespan`.
            setup_timeout: How long a process may take to import your code, and to enter its lifespan.
            kill_grace: How long a cancelled handler in the pool, or the end of a process's lifespan, may take before
                the process is killed.
            around_job: Takes the job and returns a context manager, which the worker enters around each handler on the
                handler's own thread or process. Use it for thread-local state, such as Django's database connections.
                It gets a `SyncJob` for a `def` handler, and a `Job` for an `async def` handler, where it runs on the
                event loop and may be an asynchronous context manager. An exception from it fails the attempt.
            on_error: Turns exceptions into outcomes when the job's own `on_error` does not. If a job has
                `process=True`, this function and `around_job` run in its process, so define them at the top level of a
                module.
            on_event: Called with each `WorkerEvent`, from several threads. By default, problems go to the logger
                `corvo`.

        Raises:
            ValueError: An option is out of range.
            TypeError: A job has no handler, or `on_error` or `on_event` is an `async def` function.
        """
        reject_async(on_error=on_error, on_event=on_event)
        self._client = client
        self._options = worker_options(
            concurrency, prefetch, lease, wait, order, shutdown_timeout, stuck_grace, worker_id, hostname, self._told
        )
        in_process = process_lifespan or lifespan
        self._pool = pool_options(
            concurrency, processes, process_max_jobs, process_max_memory, in_process, setup_timeout, kill_grace
        )
        self._definitions = by_queue(jobs, around_job, on_error, in_process)
        self._queues = QueueSet(order, self._definitions.values())
        self._around_job = around_job
        self._schedules = ScheduleSet(schedule_set)
        for job in self._definitions.values():
            self._schedules.add(job)
        self._on_event = on_event
        self._on_error = on_error
        self._shutdown_signals = shutdown_signals
        self._lifespan = lifespan
        self._health_address = health
        self._health: Health | None = None
        self._middleware: list[Middleware] = []
        self._loop: Any = None  # of `run`
        self._stopping = asyncio.Event()
        self._ended = asyncio.Event()
        self._order = ""
        self._jobs: Deliveries | None = None
        self._task: asyncio.Task[None] | None = None

    def use(self, middleware: Middleware) -> Self:
        """Adds middleware that wraps every handler. The middleware that you add first is the outermost.

        Write it as `async def timed(job, call_next)`, and `await call_next()`. The handler's result, outcome or error
        applies whatever the middleware returns. To choose another outcome, raise it.
        """
        self._middleware.append(middleware)
        return self

    def add(self, job: JobDefinition[Any, Any]) -> Self:
        """Adds another job definition. A running worker starts to fetch from its queue at once.

        Call it before `run`, or on the event loop of `run`. It raises the same errors as the constructor.
        """
        definitions = by_queue(
            [*self._definitions.values(), job], self._around_job, self._on_error, self._pool.lifespan
        )
        self._schedules.add(job)
        self._queues.add(job)
        self._definitions.update(definitions)
        if self._jobs:
            self._jobs.add(job)
        return self

    async def __aenter__(self) -> Self:
        """Runs the worker in a background task until the block is left. It does not handle SIGTERM or SIGINT."""
        self._shutdown_signals = False
        self._task = asyncio.create_task(self.run())
        return self

    async def __aexit__(self, *_: object) -> None:
        self.stop()
        if self._task:
            await self._task

    def stop(self) -> Awaitable[None]:
        """Starts a graceful shutdown, after which `run` returns. Any thread may call it.

        To wait until the worker has stopped, await the result on the event loop of `run`. A handler cannot wait for
        its own end, so there it returns at once.
        """
        if self._loop is None:
            self._stopping.set()
        else:
            post(self._loop, self._stopping.set)
        caller = current_job.get()
        return _Stopped(None if self._loop is None or (caller and not caller.is_closed) else self._ended)

    def wind_down(self) -> None:
        """Like `stop`, but running jobs may take as long as they need, until `stop` or a signal starts the time limit.

        A job with steps is released before its next step, as with `stop`. Call it on the event loop of `run`.
        """
        if self._jobs:
            self._jobs.wind_down()
        else:
            self.stop()

    async def run(self) -> None:
        """Processes jobs until you call `stop` or the process gets SIGTERM or SIGINT, and then shuts down gracefully.

        The worker reconnects automatically after a server outage. You can call `run` only once.

        Raises:
            CorvoError: The server rejected the worker permanently, for example because of an invalid API key.
            RuntimeError: The first process of the pool could not be set up.
            KeyboardInterrupt: An `async def` handler raised it. The other running jobs have finished.
        """
        if self._loop is not None:
            raise RuntimeError("a worker can run only once; create a new Worker to run again")
        self._loop = asyncio.get_running_loop()
        with ExitStack() as stack, stopping_signals(self.stop) if self._shutdown_signals else nullcontext():
            stack.callback(self._ended.set)
            async with (
                self._lifespan() if self._lifespan else nullcontext() as state,
                self._schedules.declared(self._client._connection, self._stopping, self._options.tell),
            ):
                error = await self._work(state)
        if error:
            raise error

    async def _work(self, state: Any) -> BaseException | None:
        """Runs until the worker has stopped, and returns the error that `run` should raise."""
        connection, servers = self._client._connection, self._client._connection.servers
        if servers is None:
            raise TypeError("a worker needs a client that talks to a server; create one with corvo.connect()")
        handling = Handling(
            self._definitions, self._queues, self._middleware, self._on_error, state, self._around_job, self._pool
        )
        self._jobs = jobs = Deliveries(self._client, connection, servers, self._options, handling, self._stopping.set)
        queues = self._queues.listed
        beats = Heartbeats(
            connection, servers, self._options, queues, jobs.leases, lambda order: self._obey(order, jobs)
        )
        if self._health_address is not None:
            self._health = self._serve_health(self._health_address, jobs, beats)
        beats.start()
        if not self._stopping.is_set():
            jobs.proceed()
        try:
            try:
                await self._stopping.wait()
            except asyncio.CancelledError:
                if not self._stopping.is_set():  # otherwise it is the second request to stop, like a second Ctrl-C
                    await jobs.finish()
                raise
            await jobs.finish()
        finally:
            jobs.end()
            beats.end()
            if jobs.frames.answered_at or beats.answered_at:
                await jobs.threads.run(beats.leave)
            if self._health:
                self._health.close()
            await jobs.close()
        return jobs.error

    def _obey(self, order: str, jobs: Deliveries) -> None:
        """Follows the operator's command from a heartbeat response."""
        if order == self._order or self._stopping.is_set():
            return
        self._order = order
        self._options.tell(WorkerEvent("ordered", order=order or None))
        if order == "stop":
            self._stopping.set()
        jobs.quiet = order != ""
        jobs.proceed()

    @property
    def health_port(self) -> int | None:
        """The port that serves `/livez`, `/readyz` and `/metrics`, or None if they are not being served."""
        return self._health.port if self._health else None

    def _serve_health(self, address: str, jobs: Deliveries, beats: Heartbeats) -> Health:
        def gauges() -> dict[str, int]:
            return {"running": jobs.running, "slots": self._options.concurrency, "held": jobs.held, "stuck": jobs.stuck}

        def ready() -> bool:
            answered_at = max(jobs.frames.answered_at, beats.answered_at)
            return answered_at > 0 and time.monotonic() - answered_at < 60

        return Health(address, lambda: beats.alive and jobs.stuck < self._options.concurrency, ready, gauges)

    def _told(self, event: WorkerEvent) -> None:
        if self._health:
            self._health.events[event.type] += 1
        self._on_event(event)
