"""Prints invoices of customers as text. Size: customers, some 700 bytes each; those of a week are drawn at random."""
import sys


def main(size):
    customers = [
        {
            "name": f"Customer {number}",
            "street": f"{number % 97 + 1} Station Road",
            "town": f"{10000 + number} Town",
            "rate": 0.5 + number % 31,
        }
        for number in range(size)
    ]
    state = 1494
    characters = 0
    due = 0.0
    for number in range(6000):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        customer = customers[(state >> 8) % size]
        lines = ["{name:<30}\n{street:<30}\n{town:<30}\n".format(**customer), f"Invoice {number:06d}"]
        total = 0.0
        for position in range(1, 4):
            price = position * customer["rate"]
            total += price
            lines.append(f"{position:>3}  {'Hours of work':<20}{price:>12,.2f}")
        lines.append(f"{'Total':<25}{total:>12,.2f}\n{'of it tax':<25}{total * 0.19 / 1.19:>12,.2f}")
        characters += len("\n".join(lines))
        due += total
    print(characters, f"{due:.2f}")


main(int(sys.argv[-1]))
