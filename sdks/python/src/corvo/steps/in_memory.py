"""Plays the server's part of one job's steps and output for `corvo.testing.work`, with a clock that skips ahead."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from corvo.v1 import output_pb2, step_pb2 as pb
from corvo.v1.worker_pb2 import EnqueueRequest, FetchBatchJob, FrameError, UsageReport

from .._core.calls import fill
from .._core.payload import Codec, parsed
from .._jobs.failures import described
from .._jobs.outcome import Cancel, Continue, Discard, Done, Failed, Outcome, Retry, RolledBack, Suspend
from .._jobs.requests import PAYLOAD_BYTES_DEFAULT
from .records import is_finished
from .results import Approval
from .rollback import ROLLBACK

_STEPS_MAX = 10_000
_JOB_CANCELLED = {"state": pb.STEP_STATE_CANCELLED, "error_reason": "JOB_CANCELLED", "error": "The job was cancelled."}
_STEP_CANCELLED = {**_JOB_CANCELLED, "error_reason": "STEP_CANCELLED", "error": "The handler cancelled the step."}
_NOT_FOR_CHILDREN = ("unique_key", "idempotency_key", "depends_on", "batch_id", "parent_id", "request_id")


class InMemorySteps:
    """The records of `job`, whose cursor and attempts it keeps up to date. `work` describes the other arguments."""

    def __init__(
        self,
        job: FetchBatchJob,
        enqueue: Callable[[EnqueueRequest], str],
        charge: Callable[[UsageReport], None],
        *,
        steps: Mapping[str, Any],
        signals: Mapping[str, Sequence[Any]],
        answers: Mapping[str, bool | Approval],
        children: Mapping[str, Any],
        cancel_at: str | None,
    ) -> None:
        for name, values in signals.items():
            if not isinstance(values, (list, tuple)):
                raise TypeError(f"signals[{name!r}] must be a list with one value for each signal, such as [True]")
        self._job, self._enqueue, self._charge = job, enqueue, charge
        self._signals = {name: deque(values) for name, values in signals.items()}
        self._answers, self._children = answers, children
        self._now_ms = round(time.time() * 1000)
        self._polled_at = time.monotonic()
        self._linger_ms, self._position = 0, ""
        self._cancel_at, self._is_cancelling, self._handled_cancellation = cancel_at, False, 0
        self._protected: set[str] = set()
        self._allowance = 0
        """How many more steps may undo earlier ones after a failure or timeout, although the job is cancelling."""
        self._before_rollback: Outcome | None = None
        self._changes: list[pb.StepRecord] = []
        self.records: dict[str, pb.StepRecord] = {}
        self.output: list[output_pb2.OutputEntry] = []
        for at, (name, value) in enumerate(steps.items()):
            position = len(self._changes)
            self._finish_with(name, value, kind=pb.STEP_KIND_RUN, after_version=position)
            if isinstance(value, Exception) and at < len(steps) - 1:
                self._mark_handled(name, position)
        fill(job, attempts_before=0)

    def write_steps(self, request: pb.WriteStepsRequest) -> pb.WriteStepsResponse:
        """Records steps, and grants every reservation."""
        [update] = request.updates
        if rejected := self._rejection(update):
            return pb.WriteStepsResponse(results=[rejected])
        for write in update.steps:
            self._write(write)
        if not update.steps:  # The handler is busy while it waits, so time passes at its real speed.
            self._now_ms += round((time.monotonic() - self._polled_at) * 1000)
            self._polled_at = time.monotonic()
            self._deliver()
        result = pb.StepUpdateResult(
            state="active",
            attempts_left=self._job.max_retries - (self._job.attempt - self._job.attempts_before),
            cancelling=self._cancel_at is not None,  # The worker then asks before it runs a function.
            linger_ms=self._linger_ms,
            **self._since(update.cursor),
        )
        return pb.WriteStepsResponse(results=[result])

    def list_steps(self, request: pb.ListStepsRequest) -> pb.ListStepsResponse:
        """Returns the records that have changed."""
        return pb.ListStepsResponse(**self._since(request.cursor))

    def append_output(self, request: output_pb2.AppendOutputRequest) -> output_pb2.AppendOutputResponse:
        """Numbers and keeps the entries."""
        for entry in request.chunks[0].entries:
            fill(entry, seq=len(self.output) + 1, attempt=self._job.attempt)
            self.output.append(entry)
        self._position = request.chunks[0].position or self._position
        return output_pb2.AppendOutputResponse(results=[output_pb2.OutputChunkResult()])

    def resume(self, suspension: Suspend) -> bool:
        """Delivers results and answers, and then lets time pass. Returns False if the job would wait forever."""
        fill(self._job, output_position=self._position)
        self._polled_at = time.monotonic()
        if suspension.late_ms and (needed_ms := 2 * suspension.late_ms + 1000) > 1.5 * self._linger_ms:
            self._linger_ms += needed_ms
            self._change(suspension.steps[0])  # The worker reads the new time only if the cursor has changed.
            return True
        if self._is_cancelling and not self._handled_cancellation and not self._protected.issuperset(suspension.steps):
            self._cancel_waits()
        while sum(not self._is_open(name) for name in suspension.steps) < suspension.count:
            if self._deliver():
                continue
            timed = [one for one in self.records.values() if one.HasField("deadline") and not is_finished(one)]
            if not timed:
                return False
            self._now_ms = min(one.deadline.ToMilliseconds() for one in timed)
        return True

    def conclude(self, outcome: Outcome) -> Outcome:
        """Returns what the server makes of the handler's outcome. Raises `ValueError` if `cancel_at` was not used."""
        if self._before_rollback:
            return self._before_rollback if isinstance(outcome, RolledBack) else outcome
        if not isinstance(outcome, (Done, Continue, Discard)):
            return outcome
        if self._cancel_at is not None and not self._is_cancelling and not isinstance(outcome, Discard):
            raise ValueError(f"cancel_at is {self._cancel_at!r}, but the handler has not started a step of that name")
        records = self.records.values()
        later = [one for one in records if 0 < self._handled_cancellation < one.created_version]
        has_failed = isinstance(outcome, Discard) and any(one.state == pb.STEP_STATE_FAILED for one in later)
        has_failed |= any(one.error_reason == "BRANCH_ABANDONED" for one in records)
        is_cancelled = any(one.error_reason == "JOB_CANCELLED" for one in records)
        return (
            Cancel(f'the job was cancelled at step "{self._cancel_at}"') if is_cancelled and not has_failed else outcome
        )

    def start_rollback(self, outcome: Outcome) -> bool:
        """Takes the result of `conclude`, and returns True if the job has to run once more for its undos."""
        job, records = self._job, list(self.records.values())
        is_retried = job.attempt - job.attempts_before < job.max_retries
        is_retried |= any(one.failures and not is_finished(one) for one in records)
        has_ended = isinstance(outcome, (Cancel, Discard)) or (isinstance(outcome, (Failed, Retry)) and not is_retried)
        if self._before_rollback or not (has_ended and any(one.undo_key for one in records)):
            return False
        self._before_rollback, self._is_cancelling, self._cancel_at = outcome, False, None
        error = "" if isinstance(outcome, Cancel) else described(outcome)[0]
        self._finish(ROLLBACK, kind=pb.STEP_KIND_ROLLBACK, state=pb.STEP_STATE_COMPLETED, error=error)
        for record in records:
            if not is_finished(record):
                self._finish(record.name, **{**_STEP_CANCELLED, "error": "The job was rolled back."})
        return True

    def _deliver(self) -> bool:
        """Finishes the children, questions and waits that can finish now. Returns False if there are none."""
        version = len(self._changes)
        for name, value in self._children.items():
            if self._is_open(name) and self.records[name].child_job_id:
                self._finish_with(name, value, error_reason="CHILD_DEAD" if isinstance(value, Exception) else "")
        for name, given in self._answers.items():
            if self._is_open(name) and self.records[name].question:
                answer = given if isinstance(given, Approval) else Approval(given)
                trigger = pb.WAIT_TRIGGER_TIMEOUT if answer.timed_out else pb.WAIT_TRIGGER_ANSWER
                self._finish(name, trigger=trigger, approved=answer.approved, actor=answer.actor, note=answer.note)
        waits = (one for one in self.records.values() if not is_finished(one))
        for record in sorted(waits, key=lambda one: one.deadline.ToMilliseconds()):
            self._check_wait(record)
        return len(self._changes) > version

    def _rejection(self, update: pb.StepUpdate) -> pb.StepUpdateResult | None:
        def rejected(reason: str, message: str, action: pb.StepAction = pb.STEP_ACTION_DISCARD) -> pb.StepUpdateResult:
            error = FrameError(code="invalid_argument", reason=reason, message=message)
            return pb.StepUpdateResult(error=error, action=action)

        added = sum(write.name not in self.records for write in update.steps) + update.further_steps
        if len(self.records) + added > _STEPS_MAX:
            return rejected("TOO_LARGE", f"a job can have at most {_STEPS_MAX} steps")
        for write in update.steps:
            if len(write.run.result_json.encode()) > PAYLOAD_BYTES_DEFAULT:
                message = f"a result can have at most {PAYLOAD_BYTES_DEFAULT} bytes"
                return rejected("TOO_LARGE", message, pb.STEP_ACTION_FAIL_STEP)
            if write.undo_key and write.call.detached:
                return rejected("INVALID_VALUE", "a detached child cannot have an undo; remove one of the two options")
            for field, _ in write.call.job.ListFields():
                if field.name in _NOT_FOR_CHILDREN:
                    return rejected("INVALID_VALUE", f"a child job cannot have {field.name}")
        return None

    def _write(self, write: pb.StepWrite) -> None:
        name = write.name
        if write.handled:
            self._mark_handled(name, write.after_version)
        elif write.skip_signal:
            skipped = self.records[name].skipped_signals + 1
            self._reopen(name, error=write.skip_signal, skipped_signals=skipped)
            self._check_wait(self.records[name])
        elif write.cancel:
            self._withdraw(write)
        elif name not in self.records or self._is_open(name):
            self._record(write)
        if write.undo_key and self.records[name].state != pb.STEP_STATE_CANCELLED:
            self._change(name, undo_key=write.undo_key)

    def _record(self, write: pb.StepWrite) -> None:
        name, wait, call = write.name, write.wait, write.call
        if name not in self.records:
            self._add(write)
        self._is_cancelling |= name == self._cancel_at
        is_starting = not (write.HasField("run") or write.HasField("settle"))
        if is_starting and self._is_cancelling and not self._handled_cancellation and name not in self._protected:
            self._cancel_waits()
            if self._is_open(name):
                self._finish(name, **_JOB_CANCELLED)
        elif write.HasField("call"):
            self._change(name, child_job_id=self._enqueue(call.job))
        elif write.HasField("wait"):
            if wait.HasField("timeout_ms"):
                self.records[name].deadline.FromMilliseconds(self._now_ms + wait.timeout_ms)
            elif wait.HasField("deadline"):
                self.records[name].deadline.CopyFrom(wait.deadline)
            self._check_wait(self.records[name])
        else:
            self._record_function(write)

    def _add(self, write: pb.StepWrite) -> None:
        wait, call = write.wait, write.call
        fields: dict[str, Any] = {"kind": pb.STEP_KIND_RUN, "max_attempts": write.max_attempts}
        if write.HasField("call"):
            fields = {"kind": pb.STEP_KIND_CALL, "detached": call.detached, "fingerprint": call.fingerprint}
        elif write.HasField("wait"):
            kind = pb.STEP_KIND_QUESTION if wait.question else pb.STEP_KIND_WAIT
            fields = {"kind": kind, "signals": wait.signals, "steps": wait.steps, "question": wait.question}
            self._allowance = 0
        self._change(write.name, after_version=write.after_version, inserted=write.inserted, **fields)
        if write.uncancellable:
            self._protected.add(write.name)
            fill(self.records[write.name], uncancellable=True)
        if self._allowance:
            self._allowance -= 1
            self._protected.add(write.name)

    def _record_function(self, write: pb.StepWrite) -> None:
        name, run, record = write.name, write.run, self.records[write.name]
        usage = next((one for one in (run.usage, write.settle) if one.ByteSize()), None)
        self._change(name, usage=usage)
        fill(record, reserved_usd=write.reserve_usd)
        if usage:
            self._charge(usage)
        if run.error:  # An `attempt_number` counts as that many runs of the first function that fails.
            fill(record, failures=max(record.failures + 1, self._job.attempt - self._job.attempts_before))
        if run.retryable and record.failures < (record.max_attempts or self._job.max_retries):
            self._change(name, error=run.error, error_reason=run.error_reason)
        elif write.HasField("run"):
            self._finish(name, result_json=run.result_json, error=run.error, error_reason=run.error_reason)

    def _mark_handled(self, name: str, position: int) -> None:
        self._change(name, handled_version=len(self._changes) + 1, received_version=position)
        if self.records[name].error_reason == "JOB_CANCELLED":
            self._handled_cancellation = self._handled_cancellation or len(self._changes)
        else:
            self._allowance = len(self.records) + 1

    def _withdraw(self, write: pb.StepWrite) -> None:
        if write.name not in self.records:
            self._add(write)
        record = self.records[write.name]
        is_followed = any(one.after_version >= record.finished_version for one in self.records.values())
        if record.trigger == pb.WAIT_TRIGGER_SIGNAL and not is_followed:
            self._signals[record.trigger_name].appendleft(parsed(record.result_json))
            self._reopen(write.name)
        if self._is_open(write.name) or (record.state == pb.STEP_STATE_FAILED and not record.handled_version):
            self._finish(write.name, **_STEP_CANCELLED)

    def _reopen(self, name: str, **fields: Any) -> None:
        for field in ("finished_version", "finished_at", "trigger", "trigger_name", "result_json"):
            self.records[name].ClearField(field)
        self._change(name, state=pb.STEP_STATE_OPEN, **fields)

    def _cancel_waits(self) -> None:
        for name, record in self.records.items():
            if self._is_open(name) and record.kind != pb.STEP_KIND_RUN and name not in self._protected:
                self._finish(name, **_JOB_CANCELLED)

    def _check_wait(self, record: pb.StepRecord) -> None:
        finished = [self.records[name] for name in record.steps if not self._is_open(name)]
        if signal := next((name for name, values in self._signals.items() if values and name in record.signals), None):
            value = self._signals[signal].popleft()
            self._finish_with(record.name, value, trigger=pb.WAIT_TRIGGER_SIGNAL, trigger_name=signal)
        elif finished:
            winner = min(finished, key=lambda one: one.finished_version)
            self._finish(record.name, trigger=pb.WAIT_TRIGGER_STEP, trigger_name=winner.name)
        elif record.HasField("deadline") and record.deadline.ToMilliseconds() <= self._now_ms:
            self._finish(record.name, trigger=pb.WAIT_TRIGGER_TIMEOUT)

    def _is_open(self, name: str) -> bool:
        return name in self.records and not is_finished(self.records[name])

    def _finish_with(self, name: str, value: Any, **fields: Any) -> None:
        if isinstance(value, Exception):
            self._finish(name, error=str(value) or type(value).__name__, **fields)
        else:
            codec = Codec[Any](Any, f'the value for step "{name}"', keeps_times=fields.get("kind") == pb.STEP_KIND_RUN)
            self._finish(name, result_json=codec.encode(value), **fields)

    def _finish(self, name: str, **fields: Any) -> None:
        state = pb.STEP_STATE_FAILED if fields.get("error") else pb.STEP_STATE_COMPLETED
        self._change(name, **{"state": state, "finished_version": len(self._changes) + 1, **fields})
        record = self.records[name]
        record.finished_at.FromMilliseconds(self._now_ms)
        is_rejected = record.question and record.trigger and not record.approved
        if is_rejected or (record.trigger == pb.WAIT_TRIGGER_TIMEOUT and (record.signals or record.steps)):
            self._allowance = len(self.records) + 1
        if not record.inserted:
            fill(self._job, attempts_before=self._job.attempt - 1)

    def _change(self, name: str, **fields: Any) -> None:
        if name not in self.records:
            self.records[name] = pb.StepRecord(name=name, state=pb.STEP_STATE_OPEN, attempt=self._job.attempt)
            fill(self.records[name], created_version=len(self._changes) + 1)
            self.records[name].started_at.FromMilliseconds(self._now_ms)
        self.records[name].MergeFrom(pb.StepRecord(**fields))
        self._changes.append(self.records[name])
        fill(self._job, steps_cursor=str(len(self._changes)))

    def _since(self, cursor: str) -> dict[str, Any]:
        changed = list({one.name: one for one in self._changes[int(cursor or 0) :]}.values())
        return {"steps": changed, "cursor": self._job.steps_cursor, "version": len(self._changes)}
