"""Sums readings of electricity meters by hour, weekday and month. Size: readings, some 150 bytes each, read three times."""
import sys
from datetime import datetime, timedelta


def main(size):
    state = 1886
    start = datetime(2026, 1, 1)
    readings = []
    for _ in range(size):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        readings.append((start + timedelta(minutes=(state >> 8) % 525600), (state >> 16) * 0.25))
    peak = 0
    for _ in range(max(1, min(12, 20000 // size))):
        for part in (lambda at: at.hour, datetime.weekday, lambda at: at.month):
            sums = {}
            for at, used in readings:
                key = part(at)
                sums[key] = sums.get(key, 0.0) + used
            peak += round(max(sums.values()))
    print(peak, max(readings)[0].isoformat())


main(int(sys.argv[-1]))
