"""Joins orders with their customers, both read by the module csv. Size: customers, some 500 bytes each."""
import csv
import io
import sys


def main(size):
    state = 1789
    lines = ["id,name,city,discount"]
    lines += [f"{i},customer {i},city {i % 83},{i % 20}" for i in range(size)]
    customers = {row["id"]: row for row in csv.DictReader(lines)}
    joined = io.StringIO()
    writer = csv.writer(joined)
    orders = []
    for number in range(9000):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        orders.append(f"{number},{(state >> 8) % size},{state >> 20}")
    total = 0
    for number, customer, cents in csv.reader(orders):
        found = customers[customer]
        price = int(cents) * (100 - int(found["discount"])) // 100
        writer.writerow((number, found["name"], found["city"], price))
        total += price
    print(total, len(joined.getvalue()))


main(int(sys.argv[-1]))
