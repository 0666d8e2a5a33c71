"""Calculates a spreadsheet whose formulas name other cells. Size: cells with a formula, some 600 bytes each."""
import re
import sys

TOKEN = re.compile(r"([A-Z]\d+)|(\d+)|([-+*])")


def compiled(formula):
    """In the order in which a stack machine needs it; * binds tighter."""
    steps, waiting = [], []
    for cell, number, operator in TOKEN.findall(formula):
        if operator:
            while waiting and (waiting[-1] == "*" or operator != "*"):
                steps.append(waiting.pop())
            waiting.append(operator)
        else:
            steps.append(cell or int(number))
    return steps + waiting[::-1]


def main(size):
    state = 1979
    values = {f"A{number}": number for number in range(10)}
    formulas = {}
    for number in range(10, size + 10):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        formulas[f"A{number}"] = compiled(f"A{(state >> 8) % number}*{state >> 30}+A{number - 7}-{state >> 24}")
    for change in range(max(1, min(25, 12000 // size))):
        values["A3"] = change
        for cell, steps in formulas.items():
            stack = []
            for step in steps:
                if type(step) is int:
                    stack.append(step)
                elif step in values:
                    stack.append(values[step])
                else:
                    right = stack.pop()
                    left = stack.pop()
                    stack.append(left + right if step == "+" else left - right if step == "-" else left * right)
            values[cell] = stack[0] % 1000003
    print(sum(values.values()))


main(int(sys.argv[-1]))
