"""Plays the server's part of one job's steps and output for `corvo.testing.work`, with a clock that skips ahead."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from corvo.v1 import output_pb2, step_pb2 as pb
from corvo.v1.worker_pb2 import EnqueueRequest, FetchBatchJob, FrameError, UsageReport

from ..connection import fill
from ..outcome import Suspend
from ..payload import Codec
from ..requests import PAYLOAD_BYTES_DEFAULT
from .records import STEPS_MAX, is_finished
from .results import Approval

_NOT_FOR_CHILDREN = ("unique_key", "idempotency_key", "depends_on", "chain", "batch_id", "parent_id", "request_id")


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
    ) -> None:
        for name, values in signals.items():
            if not isinstance(values, (list, tuple)):
                raise TypeError(f"signals[{name!r}] must be a list with one value for each signal, such as [True]")
        self._job, self._enqueue, self._charge = job, enqueue, charge
        self._signals = {name: deque(values) for name, values in signals.items()}
        self._answers, self._children = answers, children
        self._now_ms = round(time.time() * 1000)
        self._changes: list[pb.StepRecord] = []
        self.records: dict[str, pb.StepRecord] = {}
        self.output: list[output_pb2.OutputEntry] = []
        for name, value in steps.items():
            self._finish_with(name, value, kind=pb.STEP_KIND_RUN)
        fill(job, attempts_before=0)

    def write_steps(self, request: pb.WriteStepsRequest) -> pb.WriteStepsResponse:
        """Records steps, and grants every reservation."""
        [update] = request.updates
        if error := next(filter(None, map(self._rejection, update.steps)), None):
            return pb.WriteStepsResponse(results=[pb.StepUpdateResult(error=error)])
        for write in update.steps:
            self._write(write)
        left = self._job.max_retries - (self._job.attempt - self._job.attempts_before)
        result = pb.StepUpdateResult(state="active", attempts_left=left, **self._since(update.cursor))
        return pb.WriteStepsResponse(results=[result])

    def list_steps(self, request: pb.ListStepsRequest) -> pb.ListStepsResponse:
        """Returns the records that have changed."""
        return pb.ListStepsResponse(**self._since(request.cursor))

    def append_output(self, request: output_pb2.AppendOutputRequest) -> output_pb2.AppendOutputResponse:
        """Numbers and keeps the entries."""
        for entry in request.chunks[0].entries:
            fill(entry, seq=len(self.output) + 1, attempt=self._job.attempt)
            self.output.append(entry)
        return output_pb2.AppendOutputResponse(results=[output_pb2.OutputChunkResult()])

    def resume(self, suspension: Suspend) -> bool:
        """Delivers results and answers, and then lets time pass. Returns False if the job would wait forever."""
        for name, value in self._children.items():
            if self._is_open(name) and self.records[name].child_job_id:
                self._finish_with(name, value, error_reason="CHILD_DEAD" if isinstance(value, Exception) else "")
        for name, given in self._answers.items():
            if self._is_open(name) and self.records[name].question:
                answer = given if isinstance(given, Approval) else Approval(given)
                trigger = pb.WAIT_TRIGGER_TIMEOUT if answer.timed_out else pb.WAIT_TRIGGER_ANSWER
                self._finish(name, trigger=trigger, approved=answer.approved, actor=answer.actor, note=answer.note)
        while True:
            for name in filter(self._is_open, self.records):
                self._check_wait(self.records[name])
            if sum(not self._is_open(name) for name in suspension.steps) >= suspension.count:
                return True
            timed = [one for one in self.records.values() if one.HasField("deadline") and not is_finished(one)]
            if not timed:
                return False
            self._now_ms = min(one.deadline.ToMilliseconds() for one in timed)

    def _rejection(self, write: pb.StepWrite) -> FrameError | None:
        if len(write.run.result_json.encode()) > PAYLOAD_BYTES_DEFAULT or len(self.records) >= STEPS_MAX:
            message = f"a result can have {PAYLOAD_BYTES_DEFAULT} bytes, and a job can have {STEPS_MAX} steps"
            return FrameError(code="invalid_argument", reason="TOO_LARGE", message=message)
        for field, _ in write.call.job.ListFields():
            if field.name in _NOT_FOR_CHILDREN:
                return FrameError(code="invalid_argument", message=f"a child job cannot have {field.name}")
        return None

    def _write(self, write: pb.StepWrite) -> None:
        name, run, wait = write.name, write.run, write.wait
        if write.handled:
            self._change(name, handled_version=len(self._changes) + 1)
        elif write.HasField("call"):
            child_id = self._enqueue(write.call.job)
            self._change(name, kind=pb.STEP_KIND_CALL, child_job_id=child_id, detached=write.call.detached)
        elif write.HasField("wait"):
            self._change(name, kind=pb.STEP_KIND_WAIT, signals=wait.signals, steps=wait.steps, question=wait.question)
            if wait.HasField("timeout_ms"):
                self.records[name].deadline.FromMilliseconds(self._now_ms + wait.timeout_ms)
            elif wait.HasField("deadline"):
                self.records[name].deadline.CopyFrom(wait.deadline)
            self._check_wait(self.records[name])
        else:
            usage = next((one for one in (run.usage, write.settle) if one.ByteSize()), None)
            self._change(name, kind=pb.STEP_KIND_RUN, usage=usage)
            fill(self.records[name], reserved_usd=write.reserve_usd)
            if usage:
                self._charge(usage)
            if write.HasField("run"):
                self._finish(name, result_json=run.result_json, error=run.error)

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
        self._change(name, state=state, finished_version=len(self._changes) + 1, **fields)
        self.records[name].finished_at.FromMilliseconds(self._now_ms)
        fill(self._job, attempts_before=self._job.attempt - 1)

    def _change(self, name: str, **fields: Any) -> None:
        if name not in self.records:
            self.records[name] = pb.StepRecord(name=name, state=pb.STEP_STATE_OPEN, attempt=self._job.attempt)
            self.records[name].started_at.FromMilliseconds(self._now_ms)
        self.records[name].MergeFrom(pb.StepRecord(**fields))
        self._changes.append(self.records[name])
        fill(self._job, steps_cursor=str(len(self._changes)))

    def _since(self, cursor: str) -> dict[str, Any]:
        changed = self._changes[int(cursor or 0) :]
        return {"steps": changed, "cursor": self._job.steps_cursor, "version": len(self._changes)}
