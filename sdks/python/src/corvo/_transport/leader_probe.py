"""Checks a leader's URL before the client uses it.

A node advertises the URL at which it expects clients to reach it, but behind a load balancer, a port-forward or a
proxy, that URL may be unreachable or belong to another server.
"""

import time

from corvo.v1.auth_pb2 import WhoAmIRequest, WhoAmIResponse
from corvo.v1.worker_pb2 import GetServerInfoResponse

from .._core.threads import run
from .endpoint import SERVER_INFO, Endpoint, method_path
from .http1 import Metadata
from .sockets import Waiter, WaitPolicy

_PROBE_S = 2.0
"""The time limit for all calls of one probe together."""


def probe_leader(leader: Endpoint, current: Endpoint, credential: Metadata) -> bool:
    """Returns whether calls to `leader` would have the same effect as calls to `current`. Raises if a call fails.

    The credential is sent to `leader` only after it has named the same cluster. It must then see the same caller, which
    is not the case if a proxy in front of `current` adds the credential or the namespace.
    """
    policy = WaitPolicy(Waiter(), time.monotonic() + _PROBE_S)

    def cluster_id(endpoint: Endpoint, metadata: Metadata) -> str:
        response, _ = run(endpoint.unary(SERVER_INFO, b"", metadata, policy))
        return GetServerInfoResponse.FromString(response).cluster_id

    def caller(endpoint: Endpoint) -> tuple[str, str, str]:
        response, _ = run(endpoint.unary(method_path(WhoAmIRequest.DESCRIPTOR), b"", credential, policy))
        who = WhoAmIResponse.FromString(response)
        return who.principal, who.role, who.namespace

    named = cluster_id(leader, ())
    return named != "" and named == cluster_id(current, credential) and caller(leader) == caller(current)
