"""Looks for the name that is nearest to a misspelt one by edit distance. Size: names, each is made, compared and left."""
import sys


def distance(first, second):
    row = list(range(len(second) + 1))
    for i, letter in enumerate(first, 1):
        diagonal, row[0] = row[0], i
        for j, other in enumerate(second, 1):
            change = diagonal if letter == other else diagonal + 1
            diagonal = row[j]
            row[j] = min(change, diagonal + 1, row[j - 1] + 1)
    return row[-1]


def main(size):
    state = 1965
    nearest = (99, "")
    for _ in range(size):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        name = "".join(["aeioulmnrstvdkbg"[state >> shift & 15] for shift in range(4, 32, 4)])
        nearest = min(nearest, (distance("leonardo", name), name))
    print(*nearest)


main(int(sys.argv[-1]))
