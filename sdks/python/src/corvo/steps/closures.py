"""Detects an undo that would read another value from a variable than its author meant.

A function reads the variables around it when it runs, and an undo runs after the handler has ended. In a loop, every
`lambda: cancel(part)` would therefore cancel the last part. A variable must keep the value that it had at the
declaration. If it had none yet, as in `charge = await job.step(...)`, it must keep the first value that it gets.
"""

from __future__ import annotations

import dis
import inspect
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import lru_cache, partial
from types import CellType, CodeType, FunctionType
from typing import Any

_UNSET_MAX = 100
"""How many of the latest variables without a value are looked at in every step call."""


@dataclass(slots=True)
class _Variable:
    name: str
    cell: CellType
    value: Any
    unset_for: CodeType | None
    """The undo that was declared before the variable got its value, if any."""
    is_ambiguous: bool = False

    def has_changed(self) -> bool:
        now = _value_of(self.cell)
        if self.unset_for and self.value is None:
            self.value = now
        try:
            return self.is_ambiguous or not (now is self.value or now == self.value)
        except Exception:  # noqa: BLE001 - for example, arrays cannot be compared in this way
            return True


@dataclass(frozen=True, slots=True)
class Closure:
    """An undo's function, and the variables around it that it reads."""

    function: Callable[..., Any]
    variables: list[_Variable]

    def problem(self) -> str | None:
        """Returns why the function must not run, or None if it may."""
        name = next((one.name for one in self.variables if one.has_changed()), None)
        return name and (
            f'has an undo that reads the variable "{name}", which is assigned again before the undo runs. Bind its '
            f"value with functools.partial or a default argument (`lambda {name}={name}: ...`), move the step into a "
            "helper function, or use `undo.result`."
        )


class Closures:
    """The variables that the undos of one handler read. Any thread may use it."""

    def __init__(self) -> None:
        self._by_cell: dict[int, _Variable] = {}
        self._unset: deque[_Variable] = deque(maxlen=_UNSET_MAX)

    def capture(self, function: Callable[..., Any]) -> Closure:
        """Notes the current values of a function's variables. The code that declares it must be on the stack."""
        variables = {}
        for code, name, cell in _cells_of(function, set()):
            if id(cell) in variables:
                continue
            value = _value_of(cell)
            is_unset = value is None and (cell == CellType() or _is_assigned_later(name))
            new = _Variable(name, cell, value, code if is_unset else None)
            known = variables[id(cell)] = self._by_cell.setdefault(id(cell), new)
            if known is not new:
                is_reused = bool(known.unset_for) and (is_unset or known.unset_for is code)
                known.is_ambiguous = is_reused or known.has_changed()
            elif is_unset:
                self._unset.append(new)
        return Closure(function, list(variables.values()))

    def note_assignments(self) -> None:
        """Notes the first values of the variables that had none."""
        for variable in self._unset.copy():
            if variable.value is None:
                variable.value = _value_of(variable.cell)


def _value_of(cell: CellType) -> Any:
    try:
        return cell.cell_contents
    except ValueError:
        return None


def _cells_of(function: object, seen: set[object]) -> Iterator[tuple[CodeType, str, CellType]]:
    """Includes the variables of the functions next to it that it uses, and leaves out those that it assigns itself."""
    while isinstance(function, partial):
        function = function.func
    if not isinstance(function, FunctionType) or function in seen:
        return
    seen.add(function)
    code = function.__code__
    for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        if name not in _last_assignments(code):
            yield code, name, cell
            used = _value_of(cell)
            if type(used) is FunctionType and used.__code__.co_filename == code.co_filename:
                yield from _cells_of(used, seen)


def _is_assigned_later(name: str) -> bool:
    """Tells a None that only holds the place of a result from a None that is the variable's real value."""
    frame = inspect.currentframe()
    while frame and name not in frame.f_code.co_cellvars + frame.f_code.co_freevars:
        frame = frame.f_back
    return frame is not None and _last_assignments(frame.f_code).get(name, -1) > frame.f_lasti


@lru_cache(maxsize=1024)
def _last_assignments(code: CodeType) -> dict[str, int]:
    return {one.argval: one.offset for one in dis.get_instructions(code) if one.opname == "STORE_DEREF"}
