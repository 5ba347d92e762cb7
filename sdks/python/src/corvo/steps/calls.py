"""The step methods of the job that a handler gets. `npm run generate` writes their twins for `def` handlers."""

import asyncio
import inspect
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from copy import copy
from datetime import datetime, timedelta
from functools import partial, wraps
from itertools import count
from typing import Any, Literal, NoReturn, Self, Unpack, cast, overload

from corvo.v1 import step_pb2 as pb, worker_pb2

from .._core.conversions import Duration, enum_word, items, millis, seconds, short, timestamp, whole
from .._core.errors import Interrupted, StepFailed
from .._core.payload import MISSING, Codec, parsed, reject_sets
from .._core.threads import is_collected, run as run_blocking
from .._jobs.failures import error_of_group, failed_steps_of
from .._jobs.job import JobDefinition, enqueue_request
from .._jobs.job_options_gen import JobOptions
from .._jobs.outcome import Outcome
from . import problems
from .callers import Caller
from .context import StepContext, branch_job
from .inputs import describe_input, fingerprint
from .output import log_entry
from .results import Approval, Undo, Winner, codec_for, return_type
from .step_run import StepFunction, StepRun
from .turns import Branch, Call, Group

type Function[T] = Callable[[], T] | Callable[[StepRun], T]


def _must_be_awaited[Method: Callable[..., Any]](method: Method) -> Method:
    """Notes a call when its coroutine is created. Otherwise a forgotten `await` would silently skip a step."""

    @wraps(method)
    def create(self: Steps, name: str, *arguments: Any, **options: Any) -> Any:
        branch = self._branch
        branch.unawaited.append(full_name := branch.path + _escaped(str(name)))

        async def call() -> Any:
            branch.unawaited.remove(full_name)
            return await method(self, name, *arguments, **options)

        return call()

    return cast(Method, inspect.markcoroutinefunction(create))  # Mocks must still take it for a coroutine function.


class Child[T = Any]:
    """A child job that `job.start` has enqueued.

    Attributes:
        id: The child's job ID.
        name: The name that you passed to `start`.
    """

    def __init__(self, steps: Steps, name: str, record: pb.StepRecord, codec: Codec[T]) -> None:
        self.id, self.name, self._full_name = record.child_job_id, name, record.name
        self._steps, self._codec = steps, codec

    def result(self) -> Coroutine[Any, Any, T]:
        """Waits for the child and returns its result. Call it once, in the branch that started the child.

        Raises:
            StepFailed: The child is dead, cancelled or deleted.
        """
        return self._steps._result_of(f"{self.name}:result", self)


class SyncChild[T = Any]:
    """A child job that a `def` handler has enqueued. `id` is its job ID, and `name` is the one given to `start`."""

    def __init__(self, child: Child[T]) -> None:
        self.id, self.name, self._child = child.id, child.name, child

    def result(self) -> T:
        """Waits for the child and returns its result. Raises `StepFailed` if it is dead, cancelled or deleted."""
        return run_blocking(self._child.result())


class Steps:
    """Durable steps. Each call needs a name that is unique within its branch, and has up to 255 bytes with its groups.

    Await each call before you make the next, and use `all` or `map` to make calls in parallel. Durations are seconds or
    a `timedelta`, up to 366 days. While a job waits, it is suspended and occupies no worker. Its handler then starts
    again from the top, and finished calls return their stored results. An invalid argument parks the job.
    """

    __slots__ = ()
    _context: StepContext
    _own_branch: Branch | None
    """None in the job that the handler itself is given."""
    _blocking = False

    @overload
    async def step[T = Any](
        self,
        name: str,
        function: Function[Awaitable[T]],
        *,
        returns: Any = ...,
        reserve_usd: float = 0,
        max_attempts: int | None = None,
        timeout: Duration | None = None,
        undo: Undo[Any] | None = None,
        irreversible: bool = False,
    ) -> T: ...
    @overload
    async def step[T = Any](
        self,
        name: str,
        function: Function[T],
        *,
        returns: Any = ...,
        reserve_usd: float = 0,
        max_attempts: int | None = None,
        timeout: Duration | None = None,
        undo: Undo[Any] | None = None,
        irreversible: bool = False,
    ) -> T: ...
    @_must_be_awaited
    async def step(
        self,
        name: str,
        function: Callable[..., Any],
        *,
        returns: Any = MISSING,
        reserve_usd: float = 0,
        max_attempts: int | None = None,
        timeout: Duration | None = None,
        undo: Undo[Any] | None = None,
        irreversible: bool = False,
    ) -> Any:
        """Runs a function and stores its result, or returns the stored result if the step has already finished.

        If the function raises an exception while it has attempts left, it runs again after the job's backoff. A crash
        before the result is stored also repeats it, so pass `step.key` to other services as an idempotency key.

        Args:
            function: Takes a `StepRun` or no argument, and must not make other calls. It runs in a task of its own,
                and its result is awaited if necessary. The result passes through JSON, and can have up to 4 MB.
            returns: The result's type. Default: the function's return annotation, or else plain JSON values, which
                do not include times. A result that does not fit, or cannot be stored, parks the job.
            reserve_usd: Reserves this many US dollars in the job's budgets before the function runs. If the function
                reports no usage, or any tokens without a cost, the whole amount is charged, even if it fails.
            max_attempts: How often the function may run in total, from 1 to 1,000. Default: as often as the job.
            timeout: How long each attempt of the function may take. It then gets a `CancelledError`, and
                `step.cancelled` is set. That counts as an error, unless it still returns a result within the worker's
                `stuck_grace`. Default: no limit.
            undo: The job that reverses the step if this job gives up or is cancelled, such as
                `corvo.Undo(refund, order.id)`. It also runs if the step has failed, because it may have acted.
            irreversible: True makes the step a point of no return. Once it has started, the job can neither be
                cancelled nor roll back, unless the function raises `Discard`.

        Raises:
            StepFailed: The function raised `Discard` (`discarded`), or failed in its last attempt (`exhausted`).
        """
        async with self._checking(name):
            if not callable(function):
                raise TypeError("pass a function instead of calling it, for example `lambda: charge(order)`")
            if not 0 <= reserve_usd <= 1_000_000:
                raise ValueError(f"reserve_usd must be 0 to 1000000, not {reserve_usd}")
            if not (undo is None or isinstance(undo, Undo)):
                raise TypeError("undo must be a job, for example `corvo.Undo(refund, order.id)`")
            start = self._start(
                name,
                pb.STEP_KIND_RUN,
                max_attempts=0 if max_attempts is None else whole("max_attempts", max_attempts, 1, 1000),
                reserve_usd=reserve_usd,
                undo=undo and enqueue_request(*undo._arguments),
                irreversible=irreversible,
            )
            codec = codec_for(return_type(function) if returns is MISSING else returns, stays_in_python=True)
            limit = None if timeout is None else seconds("timeout", timeout, 0.001)
        runs = StepFunction(function, codec, limit, reserve_usd, self._context.outcome_of, self._blocking)
        return await self._decode(await self._record(start, runs), codec)

    @_must_be_awaited
    async def all[T = Any](self, name: str, branches: Mapping[str, Callable[[Self], Awaitable[T]]]) -> dict[str, T]:
        """Runs functions as parallel branches, and returns their results under the same keys.

        Each function gets its own job, with which it must make its calls. Their steps' functions overlap, but the
        branches take turns to run their own code, so they can share variables without locks.

        Raises:
            Exception: What a branch has raised, after all branches have ended. An ordinary error comes before a
                decision, such as `Discard`, and that comes before a `StepFailed` with the reason `exhausted`.
        """
        async with self._checking(name):
            if not isinstance(branches, Mapping):
                raise TypeError('pass a dictionary, for example {"stock": lambda job: job.step(...)}')
            start, codes = self._start(name, pb.STEP_KIND_GROUP), dict(branches)
        return dict(zip(codes, await self._group(start, codes), strict=True))

    @_must_be_awaited
    async def map[In, T = Any](
        self,
        name: str,
        items: Iterable[In],
        function: Callable[[In, Self], Awaitable[T]],
        *,
        concurrency: int | None = None,
    ) -> list[T]:
        """Runs `function(item, job)` as one branch for each item, like `all`, and returns the list of results.

        Args:
            items: Values that have a JSON form, without sets, whose order varies. If a replay passes others, the
                job is handed back with `STEP_CHANGED`.
            concurrency: How many branches may run at once, from 1 to 10,000. Default: all of them. After a branch
                has raised an exception, no further branch begins.
        """
        async with self._checking(name):
            listed = list(items)
            reject_sets(items if isinstance(items, (set, frozenset)) else listed, "items")
            limit = 0 if concurrency is None else whole("concurrency", concurrency, 1, 10_000)
            start = self._start(name, pb.STEP_KIND_GROUP, concurrency=limit)
            self._describe_input(start, listed)
            codes = {str(index): partial(function, item) for index, item in enumerate(listed)}
        return await self._group(start, codes)

    @_must_be_awaited
    async def sleep(self, name: str, duration: Duration) -> None:
        """Waits for a duration, counted from the first time that the job reached this call. It may be negative."""
        async with self._checking(name):
            start = self._start(name, pb.STEP_KIND_SLEEP, wait=pb.StepWait(timeout_ms=_millis("duration", duration)))
        _completed(await self._record(start))

    @_must_be_awaited
    async def sleep_until(self, name: str, time: datetime) -> None:
        """Waits until a time, which must have a time zone. A time in the past does not wait."""
        async with self._checking(name):
            start = self._start(name, pb.STEP_KIND_SLEEP, wait=pb.StepWait(deadline=timestamp("time", time)))
        _completed(await self._record(start))

    @overload
    async def wait_for[T = Any](
        self, name: str, returns: type[T], *, signal: str | None = None, timeout: Duration | None = None
    ) -> T: ...
    @overload
    async def wait_for[Default, T = Any](
        self,
        name: str,
        returns: type[T],
        *,
        signal: str | None = None,
        timeout: Duration | None = None,
        default: Default,
    ) -> T | Default: ...
    @overload
    async def wait_for(
        self,
        name: str,
        returns: Any = ...,
        *,
        signal: str | None = None,
        timeout: Duration | None = None,
        default: Any = ...,
    ) -> Any: ...
    @_must_be_awaited
    async def wait_for(
        self,
        name: str,
        returns: Any = Any,
        *,
        signal: str | None = None,
        timeout: Duration | None = None,
        default: Any = MISSING,
    ) -> Any:
        """Returns the value of the next signal, even if it was sent before this call.

        Args:
            returns: The value's type. A signal of another type is skipped, and parks the job if none fits before the
                timeout. Default: any value.
            signal: The signal's name. Default: the call's name.
            timeout: How long to wait. With 0, the call only takes a signal that has already arrived. Default: 366 days.
            default: What to return after the timeout, instead of raising.

        Raises:
            StepFailed: No signal has arrived in time (`timed_out`), and there is no `default`.
        """
        async with self._checking(name):
            codec, signals = codec_for(returns), [name if signal is None else signal]
        first = record = await self._wait(name, timeout, signals=signals)
        numbers = count(2)
        while default is MISSING or not _has_timed_out(record):
            text = _completed(record).result_json or "null"
            # A signal that was skipped stays so, even if the type has changed since.
            if not (skip_reason := record.skip_reason):
                try:
                    return codec.decode(text)
                except Exception as error:  # noqa: BLE001 - a validator can raise anything
                    skip_reason = str(error).encode("utf-8", "replace").decode()
                    warning = f'The step "{record.name}" skipped a signal "{record.signal}": {error}'
                    self._context.emit([log_entry(warning, "warn", {})])
            skip: dict[str, Any] = {"skipped_step": record.name, "skip_reason": skip_reason} if record.skippable else {}
            record = await self._wait(f"{name}#{next(numbers)}", None, signals=signals, deadline=first.deadline, **skip)
        return default

    @_must_be_awaited
    async def approval(self, name: str, question: str, *, timeout: Duration | None = None) -> Approval:
        """Asks a person, who answers in the dashboard or with `approve` or `reject`. It returns only if they approve.

        Args:
            question: The text that the person sees, with 1 to 4,096 bytes. If a replay asks a different question under
                the same name, the job is handed back with `STEP_CHANGED`.
            timeout: How long to wait for an answer. Default: 366 days.

        Raises:
            StepFailed: The person said no (`rejected`), or nobody answered in time (`timed_out`).
        """
        async with self._checking(name):
            wait = pb.StepWait(question=short("question", question, 4096, 1), timeout_ms=_millis("timeout", timeout))
            start = self._start(name, pb.STEP_KIND_QUESTION, wait=wait, fingerprint=fingerprint(question))
        record = _completed(await self._record(start))
        return Approval(record.actor or None, record.note or None)

    @_must_be_awaited
    async def start[In, T = Any](
        self,
        name: str,
        job: JobDefinition[In, T] | str,
        payload: In,
        *,
        attached: bool = False,
        detached: bool = False,
        **options: Unpack[JobOptions],
    ) -> Child[T]:
        """Enqueues a child job exactly once, and returns without waiting for it.

        The child runs on if this job completes or continues, unless it has lost in `first`. If this job rolls back, the
        child is cancelled, or undone if it has completed.

        Args:
            job: A job definition, or the name of a queue.
            payload: A replay may add fields. With another value or queue, the job is handed back with `STEP_CHANGED`.
                It cannot contain a set, whose order varies.
            attached: True cancels the child when this job completes or continues, as a reminder or a watchdog needs.
            detached: True lets the child keep running even if this job rolls back, and keeps its undos apart.
            **options: See `JobOptions`. A child cannot have `unique_key`, `depends_on` or `batch_id`.
        """
        async with self._checking(name):
            start = self._start(name, pb.STEP_KIND_START, attached=attached, **_child(job, payload, detached, options))
        return Child(self, name, _completed(await self._record(start)), _result_codec(job))

    @_must_be_awaited
    async def call[In, T = Any](
        self,
        name: str,
        job: JobDefinition[In, T] | str,
        payload: In,
        *,
        detached: bool = False,
        **options: Unpack[JobOptions],
    ) -> T:
        """Enqueues a child job like `start`, and returns its result. Raises `StepFailed` if it does not complete."""
        async with self._checking(name):
            start = self._start(name, pb.STEP_KIND_CALL, **_child(job, payload, detached, options))
        return await self._decode(await self._record(start), _result_codec(job))

    @_must_be_awaited
    async def call_all[In, T = Any](
        self,
        name: str,
        job: JobDefinition[In, T] | str,
        payloads: Iterable[In],
        *,
        detached: bool = False,
        **options: Unpack[JobOptions],
    ) -> list[T]:
        """Runs one child job for each payload, as the calls `name/0`, `name/1` and so on, and returns their results.

        It works like `map` over `call`, but the job wakes up only once, when all children have finished.
        """
        async with self._checking(name):
            start = self._start(name, pb.STEP_KIND_GROUP)
            parts = [
                pb.StepStart(
                    name=f"{start.name}/{index}",
                    branch=start.branch,
                    kind=pb.STEP_KIND_CALL,
                    **_child(job, payload, detached, options),
                )
                for index, payload in enumerate(payloads)
            ]
            queue, values = job if isinstance(job, str) else job.queue, [_payload(one.child) for one in parts]
            self._describe_input(start, [queue, values])
            for part, value in zip(parts, values, strict=True):
                self._describe_input(part, [part.child.queue, value])
        records = await self._records(start, parts)
        if failed := [one for one in records if one.state == pb.STEP_STATE_FAILED]:
            raise error_of_group([_failure(one) for one in sorted(failed, key=lambda one: one.finished_version)])
        return [await self._decode(record, _result_codec(job)) for record in records]

    @_must_be_awaited
    async def first(
        self,
        name: str,
        *,
        children: Sequence[Child[Any]] = (),
        signals: Sequence[str] = (),
        timeout: Duration | None = None,
    ) -> Winner:
        """Waits for whichever happens first: a child finishes, a signal arrives or the time is up.

        Args:
            children: Up to 1,000 children from `start`. The losers keep running until this job finishes.
            signals: The names of up to 100 signals.
            timeout: How long to wait. Default: 366 days.

        Raises:
            StepFailed: The child that finished first is dead, cancelled or deleted.
        """
        async with self._checking(name):
            if not (items("signals", signals) or children or timeout is not None):
                raise ValueError("there is nothing to wait for; pass children, signals or a timeout")
            by_name = {child._full_name: child for child in children}
        record = await self._wait(name, timeout, signals=signals, children=list(by_name))
        if child := by_name.get(record.child):
            return Winner("child", child.name, await self._decode(record, child._codec))
        if _has_timed_out(record):
            return Winner("timeout")
        return Winner("signal", record.signal, parsed(_completed(record).result_json))

    @_must_be_awaited
    async def undo(self, name: str, error: BaseException) -> None:
        """Runs the undos of the failed steps that a caught `StepFailed` stands for, and waits for them.

        A step that has run out of attempts may have acted, so if it has an undo, the job is parked at its end unless
        the handler has called `undo` or `keep`.
        """
        await self._decide(name, "undo", error)

    @_must_be_awaited
    async def keep(self, name: str, error: BaseException) -> None:
        """Like `undo`, but leaves whatever the failed steps have done in place. A later rollback still undoes them."""
        await self._decide(name, "keep", error)

    @_must_be_awaited
    async def patched(self, name: str) -> bool:
        """Returns False if the job had passed this point before you added the call, so that it can skip new code."""
        async with self._checking(name):
            start = self._start(name, pb.STEP_KIND_PATCH)
        return bool(await self._ask(start.name, self._context.steps().patched, start))

    @_must_be_awaited
    async def _result_of[T = Any](self, name: str, child: Child[T]) -> T:
        return await self._decode(await self._wait(name, None, children=[child._full_name]), child._codec)

    @property
    def _branch(self) -> Branch:
        return self._own_branch or self._context.steps().root

    def _start(self, name: str, kind: pb.StepKind, **fields: Any) -> pb.StepStart:
        if not isinstance(name, str):
            raise TypeError("the first argument must be the call's name")
        if self._context.check_call:
            self._context.check_call()
        path = self._branch.path
        full_name = short("its full name", path + _escaped(short("its name", name, 255, 1)))
        if kind != pb.STEP_KIND_PATCH:
            full_name = self._context.steps().step_name(full_name)
        start = pb.StepStart(name=full_name, branch=path, kind=kind, **fields)
        if start.HasField("child"):
            self._describe_input(start, [start.child.queue, _payload(start.child)])
        return start

    def _describe_input(self, start: pb.StepStart, value: object) -> None:
        describe_input(start, self._context.steps().record(start.name), value)

    @asynccontextmanager
    async def _checking(self, name: str) -> AsyncIterator[None]:
        """Parks the job if the block finds an invalid argument."""
        try:
            yield
        except (TypeError, ValueError) as error:
            await self._refuse(problems.invalid(self._branch.path + str(name), error))

    async def _refuse(self, problem: Outcome) -> NoReturn:
        await self._ask("", self._context.steps().refuse, problem)
        raise Interrupted

    async def _ask(self, name: str, method: Callable[..., None], *arguments: Any) -> Any:
        """Calls a method of the execution with a caller, and returns or raises the answer that the caller gets."""
        execution, caller = self._context.steps(), self._context.caller(blocking=self._blocking)
        if execution.loop.is_closed():
            raise Interrupted
        execution.tell(method, caller, *arguments)
        try:
            answer = await caller.wait()
        except asyncio.CancelledError:
            execution.tell(execution.drop, name)
            raise
        if isinstance(answer, BaseException):
            raise answer
        return answer

    async def _enter(self, start: pb.StepStart, make: Callable[[Branch, Caller, pb.StepStart], Call | Group]) -> Any:
        """Makes a call, and blocks until its branch has the turn again."""
        execution, branch = self._context.steps(), self._branch
        return await self._ask(start.name, lambda caller: execution.enter(make(branch, caller, start)))

    async def _record(self, start: pb.StepStart, function: StepFunction | None = None) -> pb.StepRecord:
        return (await self._records(start, [start], function))[0]

    async def _records(
        self, start: pb.StepStart, parts: Sequence[pb.StepStart], function: StepFunction | None = None
    ) -> list[pb.StepRecord]:
        if spans := self._context.spans:
            for part in parts:
                if part.HasField("child") and not self._context.steps().record(part.name).name:
                    spans.start_child(part)
        records: list[pb.StepRecord] = await self._enter(start, partial(Call, parts=parts, function=function))
        return records

    async def _wait(
        self,
        name: str,
        timeout: Duration | None,
        *,
        signals: Sequence[str] = (),
        children: Sequence[str] = (),
        **fields: Any,
    ) -> pb.StepRecord:
        async with self._checking(name):
            wait = pb.StepWait(signals=signals, children=children, timeout_ms=_millis("timeout", timeout), **fields)
            hashed = fingerprint([sorted(signals), sorted(children)])
            start = self._start(name, pb.STEP_KIND_WAIT, wait=wait, fingerprint=hashed)
        return await self._record(start)

    async def _decide(self, name: str, choice: Literal["undo", "keep"], error: BaseException) -> None:
        async with self._checking(name):
            if not (isinstance(error, BaseException) and (steps := sorted(failed_steps_of([error])))):
                raise TypeError("pass the StepFailed that you have caught, and raise other errors again")
            wait = pb.StepWait(undo_steps=steps) if choice == "undo" else pb.StepWait(keep_steps=steps)
            start = self._start(name, pb.STEP_KIND_WAIT, wait=wait, fingerprint=fingerprint([choice, steps]))
        _completed(await self._record(start))

    async def _group(self, start: pb.StepStart, codes: Mapping[str, Callable[[Any], Any]]) -> list[Any]:
        execution, functions = self._context.steps(), list(codes.values())

        async def run(branch: Branch) -> None:
            value, error, job = None, None, self._for_branch(branch)
            branch.task = None if self._blocking else asyncio.current_task()
            branch_job.set(job)
            try:
                value = functions[branch.index](job)
                if inspect.isawaitable(value):
                    if self._blocking:
                        await self._refuse(problems.is_async(branch.path))
                    value = await value
                if isinstance(value, Outcome):
                    raise value
            except BaseException as raised:  # The group raises it.
                if is_collected(raised, branch.task):
                    raise
                error = raised
            execution.tell(execution.end, branch, value, error)

        for key, code in codes.items():
            if not (isinstance(key, str) and callable(code)):
                problem = f"the branch {key!r} needs a string as its key and a function, such as lambda job: ..."
                await self._refuse(problems.invalid(start.name, problem))
        paths = [f"{start.name}/{_escaped(key)}/" for key in codes]
        values: list[Any] = await self._enter(start, partial(Group, paths=paths, run=run))
        return values

    def _for_branch(self, branch: Branch) -> Any:
        """Returns the job that a branch is given."""
        job: Any = copy(self)
        job._own_branch = branch
        return job

    async def _decode[T = Any](self, record: pb.StepRecord, codec: Codec[T]) -> T:
        text = _completed(record).result_json or "null"
        try:
            return codec.decode(text)
        except ValueError as error:
            await self._refuse(problems.result_changed(record.name, codec.type_name, error))


def _escaped(name: str) -> str:
    return name.replace("%", "%25").replace("/", "%2F")


def _millis(what: str, duration: Duration | None) -> int | None:
    """A duration that is computed from the clock can be negative in a replay."""
    length = duration.total_seconds() if isinstance(duration, timedelta) else duration
    return None if length is None else millis(what, max(length, 0))


def _child(job: JobDefinition[Any, Any] | str, payload: Any, detached: bool, options: JobOptions) -> dict[str, Any]:
    """Returns the fields of a start that enqueues a child."""
    reject_sets(payload, "payload")
    request = enqueue_request(job, payload, options)
    return {"child": request, "detached": detached}


def _payload(request: worker_pb2.EnqueueRequest) -> Any:
    return parsed(request.payload_json, {})


def _result_codec[T = Any](job: JobDefinition[Any, T] | str) -> Codec[T]:
    return codec_for(Any) if isinstance(job, str) else job.result


def _has_timed_out(record: pb.StepRecord) -> bool:
    """Whether a wait has reached its own deadline. A child passes on its reason, which can be the same."""
    return record.reason == worker_pb2.FAILURE_REASON_TIMED_OUT and not record.child


def _failure(record: pb.StepRecord) -> StepFailed:
    reason = enum_word(worker_pb2.FailureReason, "FAILURE_REASON_", record.reason)
    details = {name: getattr(record, name) or None for name in ("key", "child_job_id", "actor", "note")}
    return StepFailed(record.name, record.error or reason, reason, **details)


def _completed(record: pb.StepRecord) -> pb.StepRecord:
    if record.state == pb.STEP_STATE_FAILED:
        raise _failure(record)
    return record
