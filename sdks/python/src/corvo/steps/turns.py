"""Decides which branch of a handler runs next, so that every replay runs the handler's own code in the same order.

Only the branch that has the turn runs. It keeps the turn until it makes a call or ends. New branches and ended groups
come first, in order, and then the outcome with the lowest number.
"""

import asyncio
import heapq
from collections import deque
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import count
from typing import Any

from corvo.v1 import step_pb2 as pb

from .._core.errors import Interrupted
from .._jobs.failures import error_of_group
from .callers import Caller
from .step_run import StepFunction


@dataclass(slots=True, eq=False)
class Branch:
    """The handler, or one function in a group.

    Attributes:
        path: What the full names of its calls begin with, such as `prepare/money/`.
        index: Its place in its group.
        open: The name of the call in which it is blocked.
        unawaited: The names of the calls whose coroutines it has created, and has not awaited yet.
    """

    path: str = ""
    group: Group | None = None
    index: int = 0
    open: str | None = None
    has_ended: bool = False
    task: asyncio.Task[Any] | None = None
    unawaited: list[str] = field(default_factory=list)


@dataclass(slots=True, eq=False)
class Call:
    """A call that is answered with records.

    Attributes:
        start: The call's own record.
        parts: The records that it waits for. They are the children of a `call_all`, and otherwise only `start`.
        records: The parts that have their outcomes.
    """

    branch: Branch
    caller: Caller
    start: pb.StepStart
    parts: Sequence[pb.StepStart]
    function: StepFunction | None = None
    records: dict[str, pb.StepRecord] = field(default_factory=dict)

    @property
    def missing(self) -> int:
        """How many parts have no outcome yet."""
        return len(self.parts) - len(self.records)


@dataclass(slots=True, eq=False)
class Group:
    """A call of `all` or `map`. `paths` names its branches, and `run` is the code of each."""

    branch: Branch
    caller: Caller
    start: pb.StepStart
    paths: Sequence[str]
    run: Callable[[Branch], Coroutine[Any, Any, None]]
    begun: int = 0
    ended: int = 0
    values: dict[int, Any] = field(default_factory=dict)
    errors: list[BaseException] = field(default_factory=list)


class Turns:
    """The branches of one execution.

    Attributes:
        holder: The branch that has the turn.
        blocked: The calls that have not been answered, by the names of their parts.
        is_unwinding: Every call is answered with `Interrupted`, and no branch begins.
    """

    def __init__(self, root: Branch) -> None:
        self.holder: Branch | None = root
        self.blocked: dict[str, Call] = {}
        self.is_unwinding = False
        self._ready: deque[Branch | Group | Call] = deque()
        self._due: list[tuple[int, int, Call]] = []
        self._ties = count()

    def block(self, call: Call | Group) -> None:
        """Takes the turn from a branch that has made a call."""
        call.branch.open = call.start.name
        self._take_from(call.branch)
        if isinstance(call, Group):
            self._advance(call)
        elif call.parts:
            self.blocked.update((part.name, call) for part in call.parts)
        else:
            self._ready.append(call)

    def settle(self, record: pb.StepRecord) -> None:
        """Takes the outcome of a step. A call with several parts is due in the place of the last."""
        call = self.blocked.get(record.name)
        if call and record.name not in call.records:
            call.records[record.name] = record
            if not call.missing:
                number = max(one.finished_version for one in call.records.values())
                heapq.heappush(self._due, (number, next(self._ties), call))

    def end(self, branch: Branch, value: object, error: BaseException | None) -> None:
        """Takes the turn from a branch that has returned or raised."""
        branch.has_ended = True
        self._take_from(branch)
        if group := branch.group:
            group.ended += 1
            group.values[branch.index] = value
            if error is not None:
                group.errors.append(error)
            self._advance(group)

    def unwind(self) -> None:
        """Makes every blocked call due, whether it has an outcome or not."""
        self.is_unwinding, self.holder = True, None
        self._due.clear()
        self._ready.extend(dict.fromkeys(self.blocked.values()))

    @property
    def can_move(self) -> bool:
        """Whether a branch is waiting for nothing but the turn."""
        return bool(self._ready or self._due)

    def give(self) -> None:
        """Gives the turn to the next branch. One must be able to move."""
        following = self._ready.popleft() if self._ready else heapq.heappop(self._due)[2]
        if isinstance(following, Branch):
            self._begin(following)
            return
        branch, answer = following.branch, Interrupted() if self.is_unwinding else _answer(following)
        if isinstance(following, Call):
            for part in following.parts:
                self.blocked.pop(part.name, None)
        branch.open = None
        self.holder = None if branch.has_ended else branch
        following.caller.resume(answer)

    def _begin(self, branch: Branch) -> None:
        assert branch.group
        if self.is_unwinding:
            self.end(branch, None, Interrupted())
        elif branch.group.errors:
            self.end(branch, None, None)
        else:
            self.holder = branch
            branch.group.caller.start_branch(partial(branch.group.run, branch))

    def _take_from(self, branch: Branch) -> None:
        if self.holder is branch:
            self.holder = None

    def _advance(self, group: Group) -> None:
        limit = group.start.concurrency or len(group.paths)
        while group.begun < len(group.paths) and group.begun - group.ended < limit and not group.errors:
            self._ready.append(Branch(group.paths[group.begun], group, group.begun))
            group.begun += 1
        if group.ended == group.begun:
            self._ready.append(group)


def _answer(call: Call | Group) -> object:
    if isinstance(call, Call):
        return [call.records[part.name] for part in call.parts]
    return error_of_group(call.errors) if call.errors else [call.values[index] for index in range(call.begun)]
