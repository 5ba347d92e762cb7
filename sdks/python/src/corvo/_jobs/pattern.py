"""Patterns, which select related queues by their names."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Pattern:
    """Selects all queues whose names match, as in `@corvo.job(corvo.Pattern("thumbnails.*"))`.

    Attributes:
        text: A queue name in which `*` matches any text.
    """

    text: str

    def __post_init__(self) -> None:
        if "*" not in self.text:
            raise ValueError(f'invalid pattern {self.text!r}: it must contain "*", as in "thumbnails.*"')

    def matches(self, queue: str) -> bool:
        """Returns whether a queue's name matches the pattern."""
        first, *parts, last = self.text.split("*")
        at = len(first)
        for part in parts:
            found = queue.find(part, at)
            if found == -1:
                return False
            at = found + len(part)
        return queue.startswith(first) and queue.endswith(last, at)
