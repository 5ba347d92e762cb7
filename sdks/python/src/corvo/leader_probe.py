"""Checks a leader's URL before the client uses it.

A node advertises the URL at which it expects clients to reach it, but behind a load balancer, a port-forward or a
proxy, that URL may be unreachable or belong to another server.
"""

from __future__ import annotations

import time
from typing import Any

import grpc

from corvo.v1.auth_pb2 import WhoAmIResponse
from corvo.v1.worker_pb2 import GetServerInfoResponse

Metadata = tuple[tuple[str, str], ...]
_PROBE_S = 2.0
"""The time limit for all calls of one probe together."""


def probe_leader(leader: grpc.Channel, current: grpc.Channel, credential: Metadata) -> bool:
    """Returns whether calls to `leader` would have the same effect as calls to `current`.

    The credential is sent to `leader` only after it has named the same cluster. It must then see the same caller, which
    is not the case if a proxy in front of `current` adds the credential or the namespace.
    """
    until = time.monotonic() + _PROBE_S

    def call(channel: Any, method: str, metadata: Metadata) -> bytes:
        timeout = max(0.001, until - time.monotonic())
        response: bytes = channel.unary_unary(f"/corvo.v1.{method}")(b"", timeout=timeout, metadata=metadata)
        return response

    def cluster_id(channel: grpc.Channel, metadata: Metadata) -> str:
        return GetServerInfoResponse.FromString(call(channel, "WorkerService/GetServerInfo", metadata)).cluster_id

    def caller(channel: grpc.Channel) -> tuple[str, str, str]:
        who = WhoAmIResponse.FromString(call(channel, "AuthService/WhoAmI", credential))
        return who.principal, who.role, who.namespace

    try:
        named = cluster_id(leader, ())
        return named != "" and named == cluster_id(current, credential) and caller(leader) == caller(current)
    except Exception:  # noqa: BLE001 - another server may respond with anything, and the client may have been closed
        return False
