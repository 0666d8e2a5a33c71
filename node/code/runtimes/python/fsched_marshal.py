"""Writes the values that AWS's runtime client accepts beyond plain JSON: bytes, named tuples and exact decimals."""

from __future__ import annotations

import sys

from fsched_json import encode_basestring as quote

if quote is None:
    from json.encoder import encode_basestring as quote

KEYWORDS = {None: "null", True: "true", False: "false"}


def number(text: str) -> str:
    if not text.lstrip("-")[:1].isdigit():
        raise ValueError(f"{text} has no JSON form")
    return text


def scalar(value: object) -> str | None:
    if isinstance(value, str):
        return quote(value)
    if value is None or isinstance(value, bool):
        return KEYWORDS[value]
    # A subclass, such as an enumeration, may print itself differently.
    if isinstance(value, int):
        return int.__repr__(value)
    if isinstance(value, float):
        return number(float.__repr__(value))
    return quote(value.decode()) if isinstance(value, bytes) else None


def key(name: object) -> str:
    text = scalar(name)
    if text is None:
        raise TypeError(f"keys must be str, int, float, bool or None, not {type(name).__name__}")
    return text if text[0] == '"' else f'"{text}"'


def marshal(value: object) -> str:
    """A cycle raises RecursionError."""
    text = scalar(value)
    if text is not None:
        return text
    decimal = sys.modules.get("_decimal") or sys.modules.get("_pydecimal")
    if decimal and isinstance(value, decimal.Decimal):
        return number(str(value))
    # The class is asked, because a dictionary with attribute access may answer to any name.
    if callable(getattr(type(value), "_asdict", None)):
        value = value._asdict()
    if isinstance(value, dict):
        return "{" + ",".join([f"{key(name)}:{marshal(member)}" for name, member in value.items()]) + "}"
    if isinstance(value, (list, tuple)):
        return "[" + ",".join(map(marshal, value)) + "]"
    raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")
