"""What a disk or a store's library raises -> PbioErrors that say what to do.

A failed write has not happened, unless the error is PBIO_OUTCOME_UNKNOWN.
"""

from __future__ import annotations

import errno
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from traceback import walk_tb
from typing import TYPE_CHECKING, NoReturn

from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.storage.backoff import Backoff
from pbio_spark.storage.locations import full_path
from pbio_spark.storage.secrets import hidden, scrub

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem


CONFLICT_RETRIES = 6
"""How often a request that met another is repeated."""

UNKNOWN = "PBIO_OUTCOME_UNKNOWN"

PASSING = frozenset({"PBIO_FILE_SYSTEM", "PBIO_NO_PERMISSION", "PBIO_NO_ROOM", UNKNOWN})
"""Codes of failures that may pass."""

FREE_ROOM = "free some space and try again; in a channel space, `pbio space vacuum` may free some"
"""The hint for a full disk."""

PLAN_AGAIN = "start the query again, or call `scan` again, since a scan keeps the files that it has listed"
"""The hint for a file that has changed since a read was planned."""

_OWN = frozenset({"builtins", "click", "ecode", "morph", "pbio_spark", "numba", "numpy", "pyarrow", "typer"})
"""Modules whose exceptions do not come from a file system."""

_NO_CREDENTIALS = (
    "give the options storage.key and storage.secret, or give the credentials where this process runs, and to Spark's "
    "workers: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a profile (AWS_PROFILE), or a role of the machine"
)
_EXPIRED = "the credentials have expired: get new ones, and start the processes that hold the old ones again"
_WRONG_KEY = "check the access key and the secret, and that they belong to this store (AWS_ENDPOINT_URL)"
_ACCESS = (
    "check what the credentials may do: to read takes s3:GetObject and s3:ListBucket, to write s3:PutObject and "
    "s3:DeleteObject, too"
)
_ACCOUNT = "check the credentials of the storage account: the options storage.*, fs.azure.*, or AZURE_STORAGE_*"
_REGION = "the bucket is in another region: set AWS_DEFAULT_REGION to the region of the bucket"
_REACH = "check the network and the endpoint (storage.endpoint_url, or AWS_ENDPOINT_URL), and try again"
_TLS = "check that the endpoint speaks https, and set AWS_CA_BUNDLE if its certificate is of your own authority"
_NAME = "check the name of the bucket: lower-case letters, digits, hyphens and dots"
_BUSY = "the store is busy: try again later, or with fewer tasks at a time"

_REFUSALS = {
    "NoCredentialsError": _NO_CREDENTIALS,
    "PartialCredentialsError": _NO_CREDENTIALS,
    "CredentialRetrievalError": _NO_CREDENTIALS,
    "ProfileNotFound": "check AWS_PROFILE, and that ~/.aws/config of this machine's user has that profile",
    "TokenRetrievalError": _EXPIRED,
    "UnauthorizedSSOTokenError": _EXPIRED,
    "SSOTokenLoadError": _EXPIRED,
    "DefaultCredentialsError": "give the credentials where this process runs: GOOGLE_APPLICATION_CREDENTIALS",
    "RefreshError": _EXPIRED,
    "ClientAuthenticationError": _ACCOUNT,
    "AuthenticationFailed": _ACCOUNT,
    "AuthorizationFailure": _ACCOUNT,
    "AuthorizationPermissionMismatch": "give the identity the role Storage Blob Data Reader, or Contributor to write",
    "ExpiredToken": _EXPIRED,
    "ExpiredTokenException": _EXPIRED,
    "TokenRefreshRequired": _EXPIRED,
    "InvalidToken": _EXPIRED,
    "InvalidAccessKeyId": _WRONG_KEY,
    "SignatureDoesNotMatch": _WRONG_KEY,
    "AccessDenied": _ACCESS,
    "403": f"{_ACCESS}; or they have expired, or are of another store",
    "AllAccessDisabled": _ACCESS,
    "RequestTimeTooSkewed": "set the clock of this machine: it differs too much from the store's",
    "InvalidObjectState": "the object is archived: restore it first",
}
"""Classes of exceptions, and codes of stores' replies, after which nothing has happened; and what to do."""

_FAILURES = {
    "SSLError": _TLS,
    "ProxyConnectionError": "check HTTP_PROXY and HTTPS_PROXY, and set NO_PROXY for stores that are reached directly",
    "EndpointConnectionError": _REACH,
    "ConnectTimeoutError": _REACH,
    "ConnectionClosedError": _REACH,
    "ReadTimeoutError": _REACH,
    "HTTPClientError": _REACH,
    "NoRegionError": "set AWS_DEFAULT_REGION to the region of the bucket",
    "InvalidRegionError": "check AWS_DEFAULT_REGION: a region is a name such as eu-central-1",
    "ParamValidationError": _NAME,
    "InvalidBucketName": _NAME,
    "PermanentRedirect": _REGION,
    "TemporaryRedirect": _REGION,
    "301": _REGION,
    "307": _REGION,
    "AuthorizationHeaderMalformed": _REGION,
    "IllegalLocationConstraintException": _REGION,
    "400": "the store does not say why: check AWS_DEFAULT_REGION, and whether the credentials have expired",
    "SlowDown": _BUSY,
    "ServiceUnavailable": _BUSY,
    "503": _BUSY,
}
"""The same for all other failures."""
_S3 = ("botocore", "aiobotocore")
_LIBRARIES = (*_S3, "google", "azure")


@contextmanager
def translated(path: str, fs: AbstractFileSystem | None = None, *, is_sent: bool = False) -> Iterator[None]:
    """Turn errors of a file system into PbioErrors; FileNotFoundError stays, because its meaning depends on the caller.

    Args:
        path: as messages show it, or in the form of `fs`.
        is_sent: whether a write is under way that may succeed despite an exception, unless it is refused.

    Raises:
        PbioError: PBIO_NO_PERMISSION, also for missing credentials; PBIO_NO_ROOM; PBIO_PATH_NOT_FOUND for an impossible
            path; PBIO_FILE_SYSTEM. With `is_sent`, PBIO_OUTCOME_UNKNOWN in place of the last two.
    """
    try:
        yield
    except PbioError:
        raise
    except Exception as error:
        where = path if fs is None else full_path(fs, path)
        if (refused := _refusal(where, error)) is not None:
            _raise(refused, error)
        if isinstance(error, FileNotFoundError):
            raise
        if is_sent:
            _raise(uncertain(where, error), error)
        if (mistake := _mistake(where, error)) is not None:
            raise mistake from None
        is_own = not isinstance(error, OSError) and type(error).__module__.partition(".")[0] in _OWN
        # A broken pipe belongs to the user of the file.
        if isinstance(error, BrokenPipeError) or (is_own and not _is_raised_by_s3(error)):
            raise
        _raise(_failure(where, error), error)


def _raise(error: PbioError, cause: Exception) -> NoReturn:
    error.__cause__ = cause
    scrub(error)
    raise error


@contextmanager
def into_what_is_there(path: str) -> Iterator[None]:
    """Raise PBIO_PATH_NOT_FOUND for a file in a folder or bucket that does not exist."""
    try:
        yield
    except FileNotFoundError as error:
        hint = "make the folder or the bucket first, or check its name"
        raise PathNotFoundError(
            "PBIO_PATH_NOT_FOUND", f"cannot write there: {_said(error)}", file=path, hint=hint
        ) from None


def uncertain(path: str, error: BaseException) -> PbioError:
    """The error for a write that failed but may have happened."""
    said = f"the file may or may not have been written: {_said(error)}"
    return PbioError(UNKNOWN, said, file=path, hint=with_remedy("try again: existing files are found", error))


def with_remedy(hint: str, cause: BaseException | None) -> str:
    """A hint to repeat a write, and what to do about the exception that has interrupted it."""
    remedy = cause and (_refusal("", cause) or _failure("", cause)).hint
    return f"{hint}; if it fails again, {remedy}" if remedy else hint


@contextmanager
def definite() -> Iterator[None]:
    """For files that count only when another file names them: if writing one fails, nothing has happened.

    Raises PBIO_FILE_SYSTEM in place of PBIO_OUTCOME_UNKNOWN.
    """
    try:
        yield
    except PbioError as error:
        if error.code != UNKNOWN:
            raise
        cause, where = error.__cause__ or error, error.file or ""
        raise _refusal(where, cause) or _failure(where, cause) from cause


def past_conflicts[T](request: Callable[[], T]) -> T:
    """The result of a request that changes an object; it is repeated if the store dropped it because of another."""
    backoff = Backoff(0.05, 1.6, jitter=True)
    for _ in range(CONFLICT_RETRIES):
        try:
            return request()
        except Exception as error:
            if not is_conflict(error):
                raise
        backoff.sleep()
    return request()


def status_of(error: BaseException | None) -> int | None:
    """The HTTP status of the reply behind an exception. Stores agree on it, where their codes and bodies differ."""
    for _ in range(8):  # causes may form a loop
        response = getattr(error, "response", None)
        of_s3 = response.get("ResponseMetadata", {}).get("HTTPStatusCode") if isinstance(response, dict) else None
        fields = getattr(error, "__dict__", {})
        if isinstance(status := of_s3 or fields.get("status_code") or fields.get("code"), int):
            return status
        error = error and (error.__cause__ or error.__context__)
    return None


def is_repeated(error: BaseException | None) -> bool:
    """Whether S3's library says that it had sent a request before, which may still be under way."""
    for _ in range(8):  # causes may form a loop
        if isinstance(response := getattr(error, "response", None), dict):
            return bool(response.get("ResponseMetadata", {}).get("RetryAttempts"))
        error = error and error.__cause__
    return False


def is_conflict(error: BaseException) -> bool:
    """Whether S3 dropped a conditional write because another one was under way, which may fail in turn."""
    return not {"ConditionalRequestConflict", "OperationAborted"}.isdisjoint(_names(error))


@contextmanager
def if_permitted() -> Iterator[None]:
    """For a probe that the user's rights need not cover: PBIO_NO_PERMISSION just ends the block."""
    try:
        yield
    except PbioError as error:
        if error.code != "PBIO_NO_PERMISSION":
            raise


def _refusal(path: str, error: BaseException) -> PbioError | None:
    """The error for a refusal, after which nothing has happened; None for any other exception."""
    of_store = next((_REFUSALS[name] for name in _names(error) if name in _REFUSALS), None)
    number = error.errno if isinstance(error, OSError) else None
    if of_store is None and status_of(error) in (401, 403):
        of_store = _ACCOUNT if hasattr(error, "status_code") else "check the credentials, and what they may do"
    is_forbidden = type(error) is OSError and str(error).startswith("Forbidden")  # as gcsfs says it
    if of_store is not None or is_forbidden or isinstance(error, PermissionError) or number == errno.EROFS:
        hint = of_store or _noted_hint(error) or "check who may read and write there, and whether it is read-only"
        return PbioError("PBIO_NO_PERMISSION", f"not permitted: {_said(error)}", file=path, hint=hint)
    if number == errno.EFBIG:
        hint = "write smaller files; the file system, or a limit of the process (`ulimit -f`), allows no larger ones"
        return PbioError("PBIO_NO_ROOM", f"no room: {_said(error)}", file=path, hint=hint)
    if number in (errno.ENOSPC, errno.EDQUOT):
        hint = _noted_hint(error) or FREE_ROOM
        return PbioError("PBIO_NO_ROOM", f"no room: {_said(error)}", file=path, hint=hint)
    return None


def _mistake(path: str, error: Exception) -> PbioError | None:
    """The error for a path or an option that cannot be; None for any other exception."""
    code, number = "PBIO_PATH_NOT_FOUND", error.errno if isinstance(error, OSError) else None
    if number == errno.ELOOP:
        reason, hint = "the links form a loop", "fix the links, or give the path of the file itself"
    elif number == errno.ENAMETOOLONG:
        reason, hint = "a name is too long for the file system", "check whether two paths were joined by mistake"
    elif isinstance(error, NotADirectoryError | FileExistsError):
        reason = "the path leads through a file, which must be a folder"
        hint = "check whether the path continues after the name of a file"
    elif isinstance(error, IsADirectoryError):
        reason, hint = "expected a file, found a folder", "give the path of a file in it"
    elif isinstance(error, TypeError) and "unexpected keyword" in str(error):
        code, reason = "PBIO_BAD_OPTION", f"the file system does not take this option: {error}"
        hint = "storage options are the arguments of fsspec's file system"
    else:
        return None
    return PbioError(code, reason, file=path, hint=hint)


def _failure(path: str, error: BaseException) -> PbioError:
    return PbioError(
        "PBIO_FILE_SYSTEM", f"the file system failed: {_said(error)}", file=path, hint=_failure_hint(error)
    )


def _failure_hint(error: BaseException) -> str | None:
    """What to do about an exception of a store's library that is no refusal; None if it is not known."""
    known = next((_FAILURES[name] for name in _names(error) if name in _FAILURES), None)
    if isinstance(error, RecursionError) and _is_raised_by_s3(error):
        return _REGION  # the library follows redirects that name no region for ever
    if known is None and isinstance(error, ValueError) and _is_raised_by_s3(error):
        return "check the endpoint (storage.endpoint_url, or AWS_ENDPOINT_URL): a URL such as https://host:9000"
    return known or _noted_hint(error)


def _noted_hint(error: BaseException) -> str | None:
    """What a file system of this package says to do about its error."""
    return next(iter(getattr(error, "__notes__", ())), None)


def _is_raised_by_s3(error: BaseException) -> bool:
    """Whether S3's library raised an exception, of whatever class: it refuses some settings with a ValueError."""
    frames = [frame for frame, _ in walk_tb(error.__traceback__)]
    # Too deep a recursion ends in whatever the library calls.
    within = frames if isinstance(error, RecursionError) else frames[-1:]
    return any(str(frame.f_globals.get("__name__", "")).partition(".")[0] in _S3 for frame in within)


def _names(error: BaseException | None) -> Iterator[str]:
    """The code of a store's reply and the classes of an exception, and of those that caused it."""
    for _ in range(8):  # causes may form a loop
        if error is None:
            return
        response = getattr(error, "response", None)
        if isinstance(response, dict) and isinstance(said := response.get("Error"), dict):
            yield str(said.get("Code"))
        if isinstance(code := getattr(error, "error_code", None), str):
            yield getattr(code, "value", code)
        yield from (kind.__name__ for kind in type(error).__mro__ if kind.__module__.partition(".")[0] in _LIBRARIES)
        error = error.__cause__ or error.__context__


def _said(error: BaseException) -> str:
    if isinstance(error, OSError):
        return hidden(error.strerror or str(error) or type(error).__name__)
    return hidden(f"{type(error).__name__}: {error}")
