"""Stands in for a payment provider."""

from dataclasses import dataclass


@dataclass
class Charge:
    order: str


class RateLimited(Exception):
    seconds = 30


class CardDeclined(Exception): ...


def pay(order: str) -> None:
    if order == "declined":
        raise CardDeclined("insufficient funds")
    if order == "busy":
        raise RateLimited("too many requests")
