"""Connects Python's `logging` module to the output of the running job."""

import logging

from .context import current_job
from .output import log_entry

_STANDARD_FIELDS = {*vars(logging.makeLogRecord({})), "message", "asctime"}
_LEVELS = ((logging.ERROR, "error"), (logging.WARNING, "warn"), (logging.INFO, "info"))


class LogHandler(logging.Handler):
    """Copies log records to the output of the job and step that logged them, and ignores records outside of jobs.

    Install it once with `logging.getLogger().addHandler(corvo.LogHandler())`. A record's `extra` values become the
    entry's `data`. The job is found through context variables, which tasks and `asyncio.to_thread` inherit.
    """

    def emit(self, record: logging.LogRecord) -> None:
        context = current_job.get()
        if context is None:
            return
        try:
            level = next((word for least, word in _LEVELS if record.levelno >= least), "debug")
            fields = {name: value for name, value in vars(record).items() if name not in _STANDARD_FIELDS}
            context.emit([log_entry(self.format(record), level, fields)])
        except Exception:  # noqa: BLE001 - logging must not raise
            self.handleError(record)
