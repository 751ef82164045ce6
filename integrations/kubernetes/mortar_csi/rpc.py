# SPDX-License-Identifier: LGPL-2.1-or-later
"""Serves the calls of csi.proto, with a time limit, and turns exceptions into status codes.

A call that exceeds the limit goes on in the background. Until it ends, another call for the same
object gets ABORTED. Callers repeat both, which is how a long copy or removal completes."""
import concurrent.futures
import contextlib
import errno
import logging
import re
import threading
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import grpc

import csi_pb2 as csi

Code = grpc.StatusCode
CALLS_MAX = 32
TURN_LIMIT_S = 20
CODE_OF_ERRNO = {
    errno.ENOSPC: Code.RESOURCE_EXHAUSTED,
    errno.EDQUOT: Code.RESOURCE_EXHAUSTED,
    errno.ENOTCONN: Code.UNAVAILABLE,
    errno.ECONNABORTED: Code.UNAVAILABLE,
    errno.ETIMEDOUT: Code.UNAVAILABLE,
}

log = logging.getLogger("mortar-csi")


class Error(Exception):
    def __init__(self, code: Any, message: str) -> None:
        super().__init__(message)
        self.code = code


class Pending:
    """The objects that calls are working on."""

    def __init__(self) -> None:
        self.keys: set[str] = set()
        self.changed = threading.Condition()

    @contextlib.contextmanager
    def hold(self, key: str, waits: bool = False) -> Iterator[None]:
        """Calls that only share the object should wait: Kubernetes makes them in parallel, and
        doubles its pause after each refusal."""
        with self.changed:
            if not self.changed.wait_for(lambda: key not in self.keys,
                                         TURN_LIMIT_S if waits else 0):
                raise Error(Code.ABORTED, f"another operation on {key} is in progress")
            self.keys.add(key)
        try:
            yield
        finally:
            with self.changed:
                self.keys.remove(key)
                self.changed.notify_all()


def require(request: Any, *fields: str) -> None:
    present = {field.name for field, _ in request.ListFields()}
    for field in fields:
        if field not in present:
            raise Error(Code.INVALID_ARGUMENT, f"{field} is missing")


def logged(name: str, method: Callable[[Any], Any], request: Any) -> Any:
    """Logs the failure here, because the caller may be gone. Requests may contain secrets."""
    try:
        return method(request)
    except Error as error:
        log.warning("%s: %s", name, error)
        raise
    except OSError as error:
        log.warning("%s: %s", name, error)
        raise Error(CODE_OF_ERRNO.get(error.errno, Code.INTERNAL), str(error)) from error
    except Exception as error:
        log.exception("%s", name)
        raise Error(Code.INTERNAL, repr(error)) from error


def make_server(services: Mapping[str, object], limit_s: float) -> Any:
    """A call such as CreateVolume goes to the method create_volume of its service."""
    workers = concurrent.futures.ThreadPoolExecutor(CALLS_MAX)

    def handler(service: object, name: str) -> Any:
        method = getattr(service, re.sub(r"\B(?=[A-Z])", "_", name).lower())

        def serve(request: Any, context: Any) -> Any:
            future = workers.submit(logged, name, method, request)
            try:
                return future.result(limit_s)
            except concurrent.futures.TimeoutError:
                future.cancel()
                context.abort(Code.DEADLINE_EXCEEDED,
                              f"{name} has not finished after {limit_s:g} s; repeat the call")
            except Error as error:
                context.abort(error.code, str(error)[:2000])

        return grpc.unary_unary_rpc_method_handler(
            serve, getattr(csi, name + "Request").FromString,
            getattr(csi, name + "Response").SerializeToString)

    return grpc.server(concurrent.futures.ThreadPoolExecutor(CALLS_MAX), [
        grpc.method_handlers_generic_handler("csi.v1." + name, {
            call.name: handler(service, call.name)
            for call in csi.DESCRIPTOR.services_by_name[name].methods})
        for name, service in services.items()])
