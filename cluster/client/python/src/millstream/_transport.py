"""Addresses, channels, errors and backoff, for the worker and the client."""

import ipaddress
import os
import random
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, cast

import grpc
import grpc.aio
from google.rpc import error_details_pb2, status_pb2

from .errors import ServerError, UsageError
from .security import Security

_ADDRESS = re.compile(r"(\[[0-9a-fA-F:.]+\]|[\w.-]+):\d{1,5}")
_OPTIONS = [
    ("grpc.max_receive_message_length", -1),
    ("grpc.enable_http_proxy", 0),
    ("grpc.primary_user_agent", "millstream-python"),
    ("grpc.use_local_subchannel_pool", 1),  # a new channel does not inherit an old one's backoff
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 1000),
]
_FINAL = ("UNIMPLEMENTED", "UNAUTHENTICATED", "PERMISSION_DENIED", "INVALID_ARGUMENT", "RESOURCE_EXHAUSTED")


class Nodes:
    """The addresses of a cluster, one of which is current."""

    def __init__(self, address: str | Sequence[str] | None, security: Security | None) -> None:
        self.security = security or Security.from_environment()
        self._loopback_only = self.security._channel_credentials() is None and bool(self.security.user or self.security.token)
        address = address or os.environ.get("MILLSTREAM_ADDR") or "localhost:7070"
        self._seeds = [each.strip() for each in (address.split(",") if isinstance(address, str) else address)]
        for seed in self._seeds:
            if not _ADDRESS.fullmatch(seed):
                raise UsageError("an address must be the host:port of a gRPC listener, without a scheme, such as localhost:7070")
            if self._loopback_only and not _is_loopback(seed):
                raise UsageError(f"credentials would reach {seed} in plain text; set tls=True or tls_ca (MILLSTREAM_TLS_CA)")
        self._addresses = self._seeds
        self.current = self._seeds[0]

    def learn(self, addresses: Iterable[str]) -> None:
        """Adds the addresses that the cluster advertises."""
        usable = [each for each in addresses if _ADDRESS.fullmatch(each) and (not self._loopback_only or _is_loopback(each))]
        self._addresses = list(dict.fromkeys([*self._seeds, self.current, *usable]))

    def failed(self, address: str) -> None:
        """Makes the address after this one current."""
        self.current = self._addresses[(self._addresses.index(address) + 1) % len(self._addresses)]

    def channel(self, address: str) -> grpc.Channel:
        credentials = self.security._channel_credentials()
        return grpc.secure_channel(address, credentials, _OPTIONS) if credentials else grpc.insecure_channel(address, _OPTIONS)

    def async_channel(self, address: str) -> grpc.aio.Channel:
        credentials = self.security._channel_credentials()
        return grpc.aio.secure_channel(address, credentials, _OPTIONS) if credentials else grpc.aio.insecure_channel(address, _OPTIONS)


def server_error(error: grpc.RpcError, address: str) -> ServerError:
    """Translates the status of a failed call, as error.proto describes it."""
    message, info = error.details() or "", error_details_pb2.ErrorInfo()
    trailers = dict(iter(cast(Iterable[tuple[str, Any]], error.trailing_metadata() or ())))
    expired = "login-over" in trailers  # the credentials were valid when the call began, and the next call may have new ones
    for detail in status_pb2.Status.FromString(trailers.get("grpc-status-details-bin", b"")).details:
        if detail.Unpack(info) and info.domain == "millstream.io":
            return ServerError(info.reason, message, info.metadata["hint"], expired or info.metadata["retryable"] == "true")
    code = error.code().name
    hints = {
        "UNAVAILABLE": "check that a node runs, as with `millstream dev`, that this is its gRPC port, and that both use TLS or neither",
        "UNIMPLEMENTED": "this is not the gRPC port of a node, or the node is too old for actors",
    }
    return ServerError(code, f"{address}: {message}", hints.get(code, ""), code not in _FINAL)


def backoff(longest: float) -> Iterator[float]:
    """Yields exponential delays with jitter, in seconds."""
    delay, jitter = 0.05, random.Random()  # the user may have seeded the global generator
    while True:
        yield delay * jitter.uniform(0.5, 1)
        delay = min(2 * delay, longest)


def _is_loopback(address: str) -> bool:
    host = address.rpartition(":")[0].strip("[]")
    try:
        return host == "localhost" or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False
