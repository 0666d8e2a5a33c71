"""Suggests a search while it is typed, from a trie of dictionaries. Size: searches it knows, some 800 bytes each."""
import sys

LETTERS = "etaoinshrdlucmfw"


def phrase(number):
    mixed = number * 2654435761 & 0xFFFFFFFF
    return "".join([LETTERS[mixed >> shift & 15] for shift in (28, 24, 20, 16, 12, 8)])


def main(size):
    root = {}
    for number in range(1, size + 1):
        node = root
        for letter in phrase(number):
            node = node.setdefault(letter, {})
            if node.get("best", 0) < number:
                node["best"] = number
    state = 8086
    shown = 0
    for _ in range(15000):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        node = root
        for letter in phrase((state >> 8) % size + 1):
            node = node[letter]
            shown += node["best"]
    print(len(root), shown)


main(int(sys.argv[-1]))
