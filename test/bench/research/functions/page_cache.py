"""Keeps rendered pages in an OrderedDict and drops the oldest. Size: pages it holds, some 500 bytes; some are popular."""
import sys
from collections import OrderedDict


def main(size):
    state = 1991
    pages = OrderedDict()
    hits = 0
    sent = 0
    for _ in range(45000):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        share = (state >> 8) / 16777216
        path = "/page/%d" % (share * share * size * 2)
        page = pages.get(path)
        if page is not None:
            pages.move_to_end(path)
            hits += 1
        else:
            page = path.encode() * 20
            pages[path] = page
            if len(pages) > size:
                pages.popitem(last=False)
        sent += page.count(b"1")
    print(len(pages), hits, sent)


main(int(sys.argv[-1]))
