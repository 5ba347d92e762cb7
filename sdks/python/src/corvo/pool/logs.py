"""Gives a handler's process the logging that the worker has set up after its imports, for example in `main`."""

import logging
import os
import sys
from typing import Any

from .._jobs.outcome import text_of
from ..steps.log_handler import LogHandler
from .messages import Logged, LoggerSetup, Sender


def describe_loggers() -> dict[str, LoggerSetup]:
    """Returns the configuration of this process's loggers."""
    loggers = [logging.root, *logging.root.manager.loggerDict.values()]
    return {one.name: _describe(one) for one in loggers if isinstance(one, logging.Logger)}


def _describe(logger: logging.Logger) -> LoggerSetup:
    output_level = next((one.level for one in logger.handlers if isinstance(one, LogHandler)), None)
    return LoggerSetup(logger.level, logger.propagate, bool(_writers(logger)), output_level)


def _writers(logger: logging.Logger) -> list[logging.Handler]:
    return [one for one in logger.handlers if not isinstance(one, (LogHandler, logging.NullHandler))]


def copy_loggers(loggers: dict[str, LoggerSetup], send: Sender) -> None:
    """Adds what the imports have not already set up in this process, so that no record is written twice."""
    for name, wanted in loggers.items():
        logger = logging.getLogger(name)
        own = _describe(logger)
        if wanted.level != own.level:
            logger.setLevel(wanted.level)
        logger.propagate = wanted.propagate
        if wanted.has_handlers and not own.has_handlers:
            logger.addHandler(_Forwarder(name, send))
        if wanted.output_level is not None and own.output_level is None:
            logger.addHandler(LogHandler(wanted.output_level))


def write(logged: Logged) -> None:
    """Passes a process's record to the worker's handlers."""
    record = logging.makeLogRecord(logged.fields)
    for handler in _writers(logging.getLogger(logged.logger)):
        try:
            if record.levelno >= handler.level:
                handler.handle(record)
        except Exception:  # noqa: BLE001 - a faulty filter must not end the process
            handler.handleError(record)


class _Forwarder(logging.Handler):
    def __init__(self, logger: str, send: Sender) -> None:
        super().__init__()
        self._logger, self._send, self._pid = logger, send, os.getpid()

    def emit(self, record: logging.LogRecord) -> None:
        try:
            text = self.format(record)  # This also stores the message and the traceback in the record.
            if os.getpid() != self._pid:  # A handler's own fork has no pipe to the worker.
                print(text, file=sys.stderr)
                return
            fields = vars(record) | {"msg": record.message, "args": None, "exc_info": None}
            self._send(Logged(self._logger, _plain(fields)))
        except Exception:  # noqa: BLE001 - logging must not raise
            self.handleError(record)


def _plain(value: Any) -> Any:
    """Replaces the objects in a record's fields with their text, because they may not be picklable."""
    if isinstance(value, dict):
        return {str(key): _plain(one) for key, one in value.items()}
    if isinstance(value, (list, tuple)):
        return [_plain(one) for one in value]
    return value if value is None or type(value) in (str, int, float, bool) else text_of(value)
