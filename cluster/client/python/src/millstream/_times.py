"""Converts times and durations to and from the protocol's milliseconds."""

from datetime import UTC, datetime, timedelta

from .errors import UsageError

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND = timedelta(milliseconds=1)


def duration_ms(duration: timedelta | float, what: str) -> int:
    """Converts a timedelta or seconds. It rounds up, so that nothing happens early."""
    if isinstance(duration, (int, float)):
        duration = timedelta(seconds=duration)
    if not isinstance(duration, timedelta):
        raise UsageError(f"{what} must be a timedelta or a number of seconds, not {type(duration).__name__}")
    return -(-duration // _MILLISECOND)


def time_ms(time: datetime, what: str) -> int:
    if not isinstance(time, datetime) or time.utcoffset() is None:
        raise UsageError(f"{what} must be a datetime with a time zone, such as tzinfo=timezone.utc")
    return duration_ms(time - _EPOCH, what)


def from_ms(ms: int) -> datetime:
    return _EPOCH + ms * _MILLISECOND
