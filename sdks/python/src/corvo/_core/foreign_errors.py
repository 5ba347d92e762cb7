"""Translates the errors of the network and of pydantic. Some have only text, and no other module reads that text."""

import ssl

from .errors import CorvoError, unavailable

DEFAULT_URL = "http://localhost:8080"
CHECK_ADDRESS = "Check that the server is running, and that the option url or CORVO_SERVER has its address."
_WITHOUT_TLS = ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE", "PACKET_LENGTH_TOO_LONG")
"""What the versions of OpenSSL report when a handshake gets a response in plain text."""


def unreachable(url: str, error: Exception, proxy: str | None = None) -> CorvoError:
    """Returns the error for a call without a response, with the address, what was found there, and what to check."""
    found, remedy = f"the connection failed ({error})", CHECK_ADDRESS
    if isinstance(error, ssl.SSLError) and error.reason in _WITHOUT_TLS:
        found = "the TLS handshake failed, because the server does not use TLS"
        remedy = "Write http:// in the option url or CORVO_SERVER."
    elif isinstance(error, ssl.SSLError):
        found = f"the TLS handshake failed ({error})"
        remedy = "Check the option tls, or CORVO_CA_CERT and CORVO_CLIENT_CERT."
    elif proxy:
        found, remedy = (
            f"the connection through the proxy {proxy} failed ({error})",
            "Check HTTP_PROXY and HTTPS_PROXY.",
        )
    elif isinstance(error, ConnectionRefusedError):
        found = "no server is listening"
        if url == DEFAULT_URL:  # At another address, it is probably an outage.
            remedy = "Start one with `corvo dev`, or set CORVO_SERVER to your server's URL."
    return unavailable(f"cannot reach Corvo at {url}: {found}. {remedy}")


def is_about_binary_data(error: ValueError) -> bool:
    """Whether pydantic could not serialize a value because it has bytes that are not text."""
    return "utf-8" in str(error)
