"""Decides how long a job that can only wait stays on its worker.

Each suspension costs a replay, so a handler that waits after every few steps would do quadratic work.
conformance/sdks/STEPS.md has the rule.
"""

import time

STAY_RECORDS_MIN = 100
"""A shorter replay is too cheap to keep a slot for."""
_REPLAYS_PER_STAY = 10
_STAY_S_MAX = 5.0
_PAUSE_S_MIN, _PAUSE_S_MAX = 0.001, 0.1


class Stay:
    """Begins when a replay of `replay` seconds has ended. With 0, the job is suspended at once."""

    def __init__(self, replay: float) -> None:
        self._replay, self._moved_at = replay, time.monotonic()
        self._end = self._moved_at + min(_REPLAYS_PER_STAY * replay, _STAY_S_MAX)

    def moved(self) -> None:
        """Notes that a branch has had the turn."""
        self._moved_at = time.monotonic()

    @property
    def pause(self) -> float:
        """How many seconds to wait before asking the server again, or 0 if the job should be suspended."""
        now = time.monotonic()
        waited = now - self._moved_at
        left = min(self._replay - waited, self._end - now)
        return max(0, min(left, max(_PAUSE_S_MIN, waited / 2), _PAUSE_S_MAX))
