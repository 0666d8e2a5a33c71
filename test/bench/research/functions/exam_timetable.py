"""A timetable of exams by graph colouring, improved in rounds. Size: exams; each clashes with some 12, 1.2 KiB."""
import sys


def main(size):
    state = 1852
    clashes = [set() for _ in range(size)]
    for student in range(size * 2):
        taken = []
        for _ in range(3):
            state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
            taken.append((state >> 8) % size)
        for exam in taken:
            clashes[exam].update(taken)
    for exam in range(size):
        clashes[exam].discard(exam)
    order = sorted(range(size), key=lambda exam: (-len(clashes[exam]), exam))
    slots = 0
    for _ in range(max(2, min(30, 20000 // size))):
        slot_of = [None] * size
        for exam in order:
            used = {slot_of[other] for other in clashes[exam]}
            slot = 0
            while slot in used:
                slot += 1
            slot_of[exam] = slot
        slots = max(slot_of) + 1
        # The exams of one slot stay together, so no round needs more slots than the last.
        order.sort(key=lambda exam: (-slot_of[exam], exam))
    print(slots, sum(slot * exam for exam, slot in enumerate(slot_of)))


main(int(sys.argv[-1]))
