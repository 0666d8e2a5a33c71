"""Multiplies matrices that are lists of lists, the first rows of it. Size: rows; a number takes 32 bytes."""
import sys
from operator import mul


def main(size):
    columns = [[(i * 31 + j * 17) % 101 * 0.5 for i in range(size)] for j in range(size)]
    rows = max(2, min(size, 2000000 // (size * size)))
    trace = 0.0
    for i in range(rows):
        row = [(i + j) % 7 - 3.0 for j in range(size)]
        product = [sum(map(mul, row, column)) for column in columns]
        trace += product[i] + max(product)
    print(rows, trace)


main(int(sys.argv[-1]))
