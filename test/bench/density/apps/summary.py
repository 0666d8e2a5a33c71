"""Summarizes a small table."""

import pandas


def handler(event: object, context: object) -> dict[str, float]:
    sales = pandas.DataFrame({"region": ["north", "south", "west"] * 100, "amount": range(300)})
    return sales.groupby("region")["amount"].mean().to_dict()
