"""TLS and credentials."""

import base64
import os
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import grpc

from .errors import UsageError


@dataclass(frozen=True, kw_only=True)
class Security:
    """How to connect to a secured cluster. Without TLS, a password or a token is sent only to loopback addresses."""

    tls: bool = False
    """Uses TLS with the public CAs. `tls_ca` and `tls_cert` imply TLS."""
    tls_ca: str | Path | None = None
    """The PEM file of the cluster's CA."""
    tls_cert: str | Path | None = None
    """The PEM file of a client certificate. It is read again for each connection."""
    tls_key: str | Path | None = None
    """The PEM file of its key. Default: `tls_cert`."""
    user: str | None = None
    password: str | None = field(default=None, repr=False)
    token: str | Callable[[], str] | None = field(default=None, repr=False)
    """A bearer token, or a function that returns the current one before each request."""

    def __post_init__(self) -> None:
        if (self.user is None) != (self.password is None):
            raise UsageError("a user and a password go together (MILLSTREAM_USER and MILLSTREAM_PASSWORD)")
        if self.user and self.token:
            raise UsageError("give either a password or a token")
        if self.user and ":" in self.user:
            raise UsageError("a user name with a colon cannot authenticate by password")
        if self.tls_key and not self.tls_cert:
            raise UsageError("tls_key needs tls_cert")

    @classmethod
    def from_environment(cls) -> Security:
        """Reads the variables that the command line uses, such as MILLSTREAM_TLS_CA and MILLSTREAM_USER."""

        def variable(name: str) -> str | None:
            return os.environ.get("MILLSTREAM_" + name) or None

        password_file, token_file = variable("PASSWORD_FILE"), variable("TOKEN_FILE")
        return cls(
            tls=(variable("TLS") or "false").lower() not in ("false", "f", "0"),
            tls_ca=variable("TLS_CA"),
            tls_cert=variable("CLIENT_CERT"),
            tls_key=variable("CLIENT_KEY"),
            user=variable("USER"),
            password=_read(password_file).decode().rstrip("\r\n") if password_file else variable("PASSWORD"),
            token=(lambda: _read(token_file).decode()) if token_file else variable("TOKEN"),
        )

    def _channel_credentials(self) -> grpc.ChannelCredentials | None:
        if not (self.tls or self.tls_ca or self.tls_cert):
            return None
        ca, key, cert = (_read(file) if file else None for file in (self.tls_ca, self.tls_key or self.tls_cert, self.tls_cert))
        return grpc.ssl_channel_credentials(ca, key, cert)

    def _metadata(self) -> tuple[tuple[str, str], ...]:
        if self.user:
            return (("authorization", "Basic " + base64.b64encode(f"{self.user}:{self.password}".encode()).decode()),)
        if self.token is None:
            return ()
        token = (self.token() if callable(self.token) else self.token).strip()
        if not token or not all("!" <= character <= "~" for character in token):  # gRPC's own error would show the token
            raise UsageError('the token is empty or has invalid characters; give it without "Bearer"')
        return (("authorization", "Bearer " + token),)


def _read(file: str | Path) -> bytes:
    try:
        return Path(file).read_bytes()
    except OSError as error:
        name = "PEM text as a file name" if "-----" in str(file) else file
        raise UsageError(f"cannot read {name}: {error.strerror}") from None
