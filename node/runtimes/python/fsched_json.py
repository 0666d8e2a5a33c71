"""JSON through the C module behind `json`. Importing `json` itself loads `re`, which nearly doubles start-up time."""

from __future__ import annotations

import sys

Namespace = type(sys.implementation)

try:
    from _json import encode_basestring, make_encoder, make_scanner

    HOOKS = {"object_hook": None, "object_pairs_hook": None, "parse_constant": float}
    scan = make_scanner(Namespace(strict=True, parse_float=float, parse_int=int, **HOOKS))
except Exception:
    # Another interpreter: calling these raises TypeError, which selects the public module.
    encode_basestring = make_encoder = scan = None


class RuntimeFailure(Exception):
    """A failure that the runtime detects. Its arguments are the exception type to report and the message."""


def convert(value: object) -> int | float:
    decimal = sys.modules.get("decimal")
    if decimal and isinstance(value, decimal.Decimal):
        return int(value) if value == int(value) else float(value)
    raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")


def decode(data: bytes) -> object:
    text = data.decode()
    try:
        value, end = scan(text, 0)
        if end == len(text):
            return value
    except Exception:
        pass  # Another interpreter, or invalid text, for which the public module has the better message.
    import json

    return json.loads(text)


def encode(value: object) -> bytes:
    try:
        # The last three are sort_keys, skipkeys and allow_nan.
        encoder = make_encoder({}, convert, encode_basestring, None, ":", ",", False, False, False)
    except TypeError:
        import json

        text = json.dumps(value, default=convert, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
    else:
        text = "".join(encoder(value, 0))
    # An unpaired surrogate becomes a \uXXXX escape.
    return text.encode("utf-8", "backslashreplace")


def encode_value(value: object, limit: int) -> bytes:
    try:
        body = encode(value)
    except Exception as error:
        raise RuntimeFailure("Runtime.MarshalError", f"the return value is not JSON: {error}") from None
    if len(body) > limit:
        message = f"the return value has {len(body)} bytes, over the limit of {limit}: write it to an output file"
        raise RuntimeFailure("Function.ResponseSizeTooLarge", message)
    return body
