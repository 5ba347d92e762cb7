"""How long to wait before another try."""

import random
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Backoff:
    """Random waits between 0 and a bound that doubles ("Exponential Backoff And Jitter", AWS Architecture Blog, 2015).

    Attributes:
        base: Bound of the first wait in seconds. Default 0.05: a broken connection to a living server is back by then.
        cap: Largest bound in seconds. Default 5: many clients come back within seconds, but not at once.
    """

    base: float = 0.05
    cap: float = 5.0

    def wait(self, attempt: int, at_least: float | None = None) -> float:
        """Seconds to wait before try number `attempt`, from 0."""
        return max(at_least or 0.0, random.random() * min(self.cap, self.base * 2.0 ** min(attempt, 30)))
