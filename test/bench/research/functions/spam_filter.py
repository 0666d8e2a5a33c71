"""Learns from messages which words make spam, then sorts others. Size: different words, some 250 bytes each."""
import sys
from math import log


def main(size):
    state = 1763

    def message():
        nonlocal state
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        spam = state >> 31
        words = []
        for _ in range(25):
            state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
            words.append(f"word{(state >> 8) * (spam + 1) % size}")
        return spam, words

    seen = {f"word{number}": [1, 1] for number in range(size)}
    for _ in range(1000):
        spam, words = message()
        for word in words:
            seen[word][spam] += 1
    right = 0
    for _ in range(1000):
        spam, words = message()
        score = 0.0
        for word in words:
            good, bad = seen[word]
            score += log(bad / good)
        right += (score > 0) == spam
    print(right)


main(int(sys.argv[-1]))
