"""Finds documents that hold all words of a query, by an inverted index. Size: documents of 20 words, 1 KiB each."""
import sys


def main(size):
    state = 1998
    index = {}
    for document in range(size):
        for _ in range(20):
            state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
            share = (state >> 8) / 16777216
            index.setdefault(int(share * share * 3000), {})[document] = state >> 28
    found = 0
    best = 0
    for _ in range(400):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        first, second = index.get(state >> 24, {}), index.get(state >> 16 & 255, {})
        scores = {document: first[document] + second[document] for document in first.keys() & second.keys()}
        found += len(scores)
        best += max(scores.values(), default=0)
    print(len(index), found, best)


main(int(sys.argv[-1]))
