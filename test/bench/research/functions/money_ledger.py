"""Books transfers between accounts in decimal numbers. Size: accounts, some 350 bytes each; all are equally likely."""
import sys
from decimal import Decimal


def main(size):
    cent = Decimal("0.01")
    balances = {f"DE{number:08d}": Decimal(number % 1000 + 500) for number in range(size)}
    state = 1494
    refused = 0
    fees = Decimal(0)
    for _ in range(25000):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        payer = f"DE{(state >> 8) % size:08d}"
        payee = f"DE{(state >> 4) * 31 % size:08d}"
        amount = Decimal(state >> 16) / 100
        fee = (amount * cent).quantize(cent)
        if balances[payer] < amount + fee:
            refused += 1
            continue
        balances[payer] -= amount + fee
        balances[payee] += amount
        fees += fee
    print(refused, fees, sum(balances.values()))


main(int(sys.argv[-1]))
