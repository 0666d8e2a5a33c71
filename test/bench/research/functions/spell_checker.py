"""Corrects misspelt words by what is left of them without a letter. Size: words it knows, some 900 bytes each."""
import sys


def spelt(number):
    mixed = number * 2654435761 & 0xFFFFFFFF
    return "".join(["etaoinshrdlucmfw"[mixed >> shift & 15] for shift in range(4, 32, 4)])


def shortened(word):
    return [word[:i] + word[i + 1 :] for i in range(len(word))]


def main(size):
    words = {}
    for number in range(size):
        word = spelt(number)
        for part in shortened(word):
            words.setdefault(part, word)
    state = 1755
    corrected = 0
    for _ in range(12000):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        word = spelt((state >> 8) % size)
        at = state >> 29
        typed = word[:at] + "x" + word[at + 1 :]
        for part in shortened(typed):
            if part in words:
                corrected += words[part] == word
                break
    print(len(words), corrected)


main(int(sys.argv[-1]))
