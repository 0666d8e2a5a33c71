"""Solves sudokus by trying, the cell with the fewest choices first. Size: sudokus; a board is small, the rest is steps."""
import sys

SOLVED = "534678912672195348198342567859761423426853791713924856961537284287419635345286179"


def solve(rows, columns, boxes, free):
    """Bits of a unit are the digits that it lacks. Returns the number of steps."""
    if not free:
        return 1
    fewest = 10
    for cell in free:
        row, column = divmod(cell, 9)
        open_here = rows[row] & columns[column] & boxes[row // 3 * 3 + column // 3]
        count = open_here.bit_count()
        if count < fewest:
            fewest, best, digits = count, cell, open_here
    row, column = divmod(best, 9)
    box = row // 3 * 3 + column // 3
    rest = [cell for cell in free if cell != best]
    while digits:
        digit = digits & -digits
        digits ^= digit
        rows[row] ^= digit
        columns[column] ^= digit
        boxes[box] ^= digit
        steps = solve(rows, columns, boxes, rest)
        if steps:
            return steps + 1
        rows[row] ^= digit
        columns[column] ^= digit
        boxes[box] ^= digit
    return 0


def main(size):
    state = 1984
    total = 0
    for _ in range(size):
        rows, columns, boxes, free = [0] * 9, [0] * 9, [0] * 9, []
        for cell, digit in enumerate(SOLVED):
            state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
            if state >> 30:
                row, column = divmod(cell, 9)
                free.append(cell)
                rows[row] |= 1 << int(digit)
                columns[column] |= 1 << int(digit)
                boxes[row // 3 * 3 + column // 3] |= 1 << int(digit)
        total += solve(rows, columns, boxes, free)
    print(total)


main(int(sys.argv[-1]))
