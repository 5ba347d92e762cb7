"""Chooses a forward proxy from `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`, by the same rules as the other SDKs."""

from __future__ import annotations

import base64
import os
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import ip_address, ip_network
from urllib.parse import unquote, urlsplit

from .http1 import Metadata


@dataclass(frozen=True, slots=True)
class Proxy:
    """The address of a forward proxy, and the headers with the credentials from its URL."""

    host: str
    port: int
    headers: Metadata


def proxy_for(scheme: str, host: str, port: int) -> Proxy | None:
    """Returns the proxy for a server, or None for a direct connection. Raises `ValueError` for an unusable proxy."""
    name = f"{scheme.upper()}_PROXY"
    url = _variable(name)
    exceptions = _variable("NO_PROXY").lower().replace(",", " ").split()
    if not url or _is_loopback(host) or any(_matches(entry, host, port) for entry in exceptions):
        return None
    parts = urlsplit(url if "://" in url else f"http://{url}")
    if parts.scheme != "http" or not parts.hostname:
        raise ValueError(f"{name} must look like http://proxy:3128. To connect directly, add {host} to NO_PROXY.")
    headers: Metadata = ()
    if parts.username is not None:
        credentials = f"{unquote(parts.username)}:{unquote(parts.password or '')}".encode()
        headers = (("proxy-authorization", f"Basic {base64.b64encode(credentials).decode()}"),)
    return Proxy(parts.hostname, parts.port or 80, headers)


def _variable(name: str) -> str:
    return os.environ.get(name.lower()) or os.environ.get(name, "")


def _is_loopback(host: str) -> bool:
    with suppress(ValueError):
        return ip_address(host).is_loopback
    return host == "localhost"


def _matches(entry: str, host: str, port: int) -> bool:
    """`example.com` matches that domain and its subdomains, and `.example.com` only the subdomains."""
    if entry == "*":
        return True
    with suppress(ValueError):
        return ip_address(host) in ip_network(entry, strict=False)
    name, colon, wanted_port = entry.rpartition(":")
    if not colon or entry.endswith("]"):
        name = entry
    elif wanted_port != str(port):
        return False
    name = name.strip("[]").removeprefix("*")
    return host == name or host.endswith(name if name.startswith(".") else f".{name}")
