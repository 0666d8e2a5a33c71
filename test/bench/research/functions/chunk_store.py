"""Backs up versions of a file, each chunk once by its BLAKE2 hash. Size: KiB of the file, which is read each time."""
import sys
from hashlib import blake2b


def main(size):
    state = 4711
    chunks = []
    for number in range(size // 4):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        chunks.append(bytearray(b"%08x" % state * 512))
    stored = {}
    references = 0
    for version in range(max(2, min(20, 8000 // size))):
        state = (state * 1664525 + 1013904223) & 0xFFFFFFFF
        chunks[(state >> 8) % len(chunks)][version] ^= 1
        for chunk in chunks:
            digest = blake2b(chunk, digest_size=16).digest()
            if digest not in stored:
                stored[digest] = len(stored)
            references += stored[digest]
    print(len(stored), references)


main(int(sys.argv[-1]))
