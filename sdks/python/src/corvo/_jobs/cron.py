"""The schedule that a job's definition can carry."""

from dataclasses import KW_ONLY, dataclass
from typing import Any

from .._core.conversions import Duration
from .._core.payload import MISSING
from .._gen.words_gen import CatchUp, Overlap


@dataclass(frozen=True, slots=True)
class Cron:
    """Runs a job on a recurring schedule: `@corvo.job("reports", schedule=corvo.Cron("0 6 * * MON"))`.

    A worker that handles the job registers the schedule, and needs the option `schedule_set` for that. The server
    deletes the schedule after you have removed it from your code.

    Attributes:
        expression: A cron expression with five or six fields, a shortcut such as `@daily`, or `@every 5m`.
        payload: The payload of each job. Default: `{}`.
        name: Identifies the schedule in its namespace. Default: the job's queue.
        timezone, overlap, catch_up, jitter, paused, description: See `Schedules.put`.
    """

    expression: str
    payload: Any = MISSING
    _: KW_ONLY
    name: str = ""
    timezone: str = ""
    overlap: Overlap = "allow"
    catch_up: CatchUp = "last"
    jitter: Duration | str = ""
    paused: bool | None = None
    description: str = ""
