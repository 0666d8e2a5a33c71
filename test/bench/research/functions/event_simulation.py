"""Simulates machines that break and are repaired, by a queue of events. Size: machines, some 300 bytes each."""
import sys
from heapq import heapify, heapreplace


class Machine:
    def __init__(self, number):
        self.number = number
        self.works = True
        self.since = 0.0
        self.worked = 0.0


def main(size):
    state = 1812
    events = []
    for number in range(size):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        events.append((state / 65536.0, number, Machine(number)))
    machines = [machine for _, _, machine in events]
    heapify(events)
    for _ in range(40000):
        now, number, machine = events[0]
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        if machine.works:
            machine.worked += now - machine.since
        machine.works = not machine.works
        machine.since = now
        heapreplace(events, (now + (state >> 10) / (64.0 if machine.works else 512.0), number, machine))
    print(sum(machine.works for machine in machines), round(sum(machine.worked for machine in machines)))


main(int(sys.argv[-1]))
