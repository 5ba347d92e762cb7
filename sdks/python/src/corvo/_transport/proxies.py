"""Chooses a forward proxy from `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`, by the same rules as the other SDKs."""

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


def uses_proxy(scheme: str, host: str, port: int) -> bool:
    """Returns whether the variables name a proxy for a server, even an unusable one."""
    if not _variable(f"{scheme.upper()}_PROXY") or _is_loopback(host):
        return False
    return not any(_matches(entry, host, port) for entry in _variable("NO_PROXY").lower().replace(",", " ").split())


def proxy_for(scheme: str, host: str, port: int) -> Proxy | None:
    """Returns the proxy for a server, or None for a direct connection. Raises `ValueError` for an unusable proxy."""
    if not uses_proxy(scheme, host, port):
        return None
    name = f"{scheme.upper()}_PROXY"
    url = _variable(name)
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
