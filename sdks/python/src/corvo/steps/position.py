"""Skips the text and data outside of steps that an earlier execution has already written.

A position counts characters and values rather than entries, so it does not depend on how the text was split or joined.
"""

from __future__ import annotations

import hashlib

from corvo.v1 import output_pb2 as pb

from .._core.calls import fill


class Position:
    """The length and hash of what the handler has written so far. `stored` is the job's `output_position`."""

    def __init__(self, stored: str) -> None:
        length = stored.partition(":")[0]
        self._stored, self._stored_length = stored, int(length) if length.isdecimal() else 0
        self._length, self._hash = 0, hashlib.sha256()
        self._held: list[tuple[pb.OutputEntry, str]] | None = []
        """What is kept back until it is as long as the stored output, or None afterwards."""

    def advance(self, entry: pb.OutputEntry) -> list[tuple[pb.OutputEntry, str]]:
        """Takes the next entry, and returns the entries to write now, each with the position at its end."""
        missing = self._stored_length - self._length
        if self._held is not None and 0 < missing < len(entry.text):
            head, tail = (
                pb.OutputEntry(kind=entry.kind, text=one) for one in (entry.text[:missing], entry.text[missing:])
            )
            return self.advance(head) + self.advance(tail)
        self._length += len(entry.text) or 1
        self._hash.update((entry.text or f"\0{entry.data_json}\0").encode())
        position = f"{self._length}:{self._hash.hexdigest()[:16]}"
        if self._held is None:
            return [(entry, position)]
        self._held.append((entry, position))
        if position == self._stored:
            self._held = None
        return self.rewrite() if self._length >= self._stored_length else []

    def rewrite(self) -> list[tuple[pb.OutputEntry, str]]:
        """Returns what was kept back, which replaces the stored output."""
        held, self._held = self._held or [], None
        if held:
            fill(held[0][0], reset=True)
        return held
