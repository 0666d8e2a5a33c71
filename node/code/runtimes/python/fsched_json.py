"""JSON through the C module behind `json`. Importing `json` itself loads `re`, which nearly doubles start-up time."""

from __future__ import annotations

import os
import sys
from gc import get_referents

Namespace = type(sys.implementation)
PLAIN_TYPES = {dict, list, tuple, str, int, float, bool, type(None)}
IS_LEGACY = "FSCHED_LEGACY_RUNTIME" in os.environ
if IS_LEGACY:
    import fsched_legacy

try:
    from _json import encode_basestring, make_encoder, make_scanner

    HOOKS = {"array_hook": None, "object_hook": None, "object_pairs_hook": None, "parse_constant": float}
    scan = make_scanner(Namespace(strict=True, parse_float=float, parse_int=int, **HOOKS))
except Exception:
    # Another interpreter: calling these raises TypeError, which selects the public module.
    encode_basestring = make_encoder = scan = None


class RuntimeFailure(Exception):
    """A failure that the runtime detects. Its arguments are the exception type to report and the message.

    The stack is that of its cause, if it has one.
    """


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


def is_plain(value: object) -> bool:
    """Whether a value without cycles has only the exact built-in types. It visits each level at the speed of C."""
    level = [value]
    while level:
        if not PLAIN_TYPES.issuperset(map(type, level)):
            return False
        level = get_referents(*level)
    return True


def to_text(value: object) -> str:
    if IS_LEGACY:
        return fsched_legacy.marshal(value, make_encoder, encode_basestring)
    try:
        # Without a `default`, an unknown type raises TypeError. The last three are sort_keys, skipkeys and allow_nan.
        encoder = make_encoder({}, None, encode_basestring, None, ":", ",", False, False, False)
        text = "".join(encoder(value, 0))
    except TypeError:
        text = None
    # The C encoder writes a named tuple as an array, and has no hook for it.
    if text is None or not is_plain(value):
        from fsched_marshal import marshal

        text = marshal(value)
    return text


def encode(value: object) -> bytes:
    # An unpaired surrogate becomes a \uXXXX escape.
    return to_text(value).encode("utf-8", "backslashreplace")


def encode_bytes(response: bytes) -> bytes:
    """Lambda sends returned bytes as they are. A value is JSON, so any other text becomes a string."""
    text = response.decode()
    try:
        encode(decode(response.strip(b" \t\r\n")))
    except ValueError:
        return encode(text or None)
    return response


def encode_value(value: object, limit: int) -> bytes:
    try:
        body = encode_bytes(value) if isinstance(value, bytes) and not IS_LEGACY else encode(value)
    except Exception as error:
        raise RuntimeFailure("Runtime.MarshalError", f"the return value is not JSON: {error}") from None
    if len(body) > limit:
        message = f"the return value has {len(body)} bytes, over the limit of {limit}: write it to an output file"
        raise RuntimeFailure("Function.ResponseSizeTooLarge", message)
    return body
