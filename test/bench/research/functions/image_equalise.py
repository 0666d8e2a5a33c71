"""Evens out the brightness of a grey image, for some displays. Size: the side; all of it is swept once a display."""
import sys
from collections import Counter


def main(side):
    row = bytes([(x * x >> 7) % 190 + 20 for x in range(side)])
    image = b"".join([row[y:] + row[:y] for y in range(side)])
    counts = Counter(image[:: max(1, side * side // 40000)])
    total = sum(counts.values())
    level = []
    below = 0
    for grey in range(256):
        below += counts[grey]
        level.append(below * 255 // total)
    made = 0
    for display in range(max(4, min(60, 40000000 // (side * side)))):
        shown = image.translate(bytes([min(255, grey + display) for grey in level]))
        made += shown[display * side] + shown.count(display)
    print(made)


main(int(sys.argv[-1]))
