"""The shortest tour of a delivery van by dynamic programming over sets of stops. Size: stops, each doubles the table."""
import sys


def main(stops):
    state = 1930
    places = []
    for _ in range(stops + 1):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        places.append((state >> 22, state >> 12 & 1023))
    way = [[(abs(x - u) + abs(y - v)) * 1000 for u, v in places] for x, y in places]
    # By set of stops that were visited, and the last of them.
    best = [None] * (1 << stops)
    for stop in range(stops):
        best[1 << stop] = {stop: way[stops][stop]}
    for visited in range(1, 1 << stops):
        if best[visited] is None:
            lengths = {}
            for last in range(stops):
                if visited >> last & 1:
                    roads = way[last]
                    before = best[visited ^ 1 << last]
                    lengths[last] = min([length + roads[stop] for stop, length in before.items()])
            best[visited] = lengths
    print(min(length + way[stops][last] for last, length in best[-1].items()))


main(int(sys.argv[-1]))
