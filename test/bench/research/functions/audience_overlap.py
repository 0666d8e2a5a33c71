"""How far mailing lists overlap, by operations on sets. Size: subscribers; 12 lists hold a third of them each."""
import sys


def main(size):
    state = 5150
    people = [person * 7919 for person in range(size)]
    lists = []
    for _ in range(12):
        members = set()
        at = 0
        while at < size:
            state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
            members.update(people[at : at + (state >> 27)])
            at += (state >> 27) + (state >> 20 & 63)
        lists.append(members)
    common = 0
    for _ in range(max(1, min(20, 25000 // size))):
        for first in range(0, 12, 2):
            for second in range(1, 12, 2):
                common += len(lists[first] & lists[second])
    reached = set().union(*lists)
    print(len(reached), common, sum(len(reached - members) for members in lists[:3]))


main(int(sys.argv[-1]))
