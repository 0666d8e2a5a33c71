"""What every call of a Python handler needs."""

from __future__ import annotations

import os
import sys
import time

import fsched_json

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable

CO_VARARGS = 4


class CurrentCall:
    """The id of the call in progress. Simultaneous calls replace `request_id` by the getter of a context variable."""

    latest_id: str | None = None
    request_id: Callable[[], str | None] = lambda: CurrentCall.latest_id


def read_function_fields() -> dict[str, Any]:
    """Returns what all contexts have in common. Reading `os.environ` takes longer than many handlers do."""
    variable = os.environ.get
    return {
        "aws_request_id": None,
        "function_name": variable("AWS_LAMBDA_FUNCTION_NAME"),
        "function_version": variable("AWS_LAMBDA_FUNCTION_VERSION"),
        "invoked_function_arn": variable("FSCHED_FUNCTION_ARN", ""),
        "memory_limit_in_mb": variable("AWS_LAMBDA_FUNCTION_MEMORY_SIZE"),
        "log_group_name": variable("AWS_LAMBDA_LOG_GROUP_NAME"),
        "log_stream_name": variable("AWS_LAMBDA_LOG_STREAM_NAME"),
        "identity": None,
        "client_context": None,
        "tenant_id": None,
    }


class LambdaContext:
    # TENANT/NAME of the function that has made the call.
    caller: str | None = None

    def __init__(self, fields: dict[str, Any], request_id: str, deadline_ms: int, variables: dict[str, str]) -> None:
        self.__dict__ = fields.copy()
        self.aws_request_id = request_id
        if "FSCHED_CALLER" in variables:
            self.caller = variables["FSCHED_CALLER"]
        qualifier = variables.get("FSCHED_QUALIFIER")
        if qualifier and not fsched_json.IS_LEGACY:
            self.invoked_function_arn = f"{fields['invoked_function_arn']}:{qualifier}"
        self.identity = fsched_json.Namespace(cognito_identity_id=None, cognito_identity_pool_id=None)
        self._deadline_ms = deadline_ms

    def get_remaining_time_in_millis(self) -> int:
        return max(0, self._deadline_ms - int(time.time() * 1000))

    def log(self, message: object) -> None:
        text = str(message)
        sys.stdout.write(text if text.endswith("\n") else f"{text}\n")

    def w3c(self) -> dict[str, str]:
        """AWS's client takes these fields from the client context, which calls do not have here."""
        return {}

    def __repr__(self) -> str:
        fields = ",".join(f"{name}={value}" for name, value in vars(self).items() if name[0] != "_")
        return f"LambdaContext([{fields}])"


def argument_count(handler: Callable[..., Any]) -> int:
    if type(handler) is type(argument_count) and not handler.__code__.co_flags & CO_VARARGS:
        return handler.__code__.co_argcount
    from fsched_support import inspect_argument_count

    return inspect_argument_count(handler)


def flush(*streams: Any) -> None:
    for stream in streams:
        try:
            stream.flush()
        except Exception:
            pass  # The function closed or replaced it.
