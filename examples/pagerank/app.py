"""PageRank of a random graph in which each page links to five older pages."""

import random

import igraph

LINKS = 5


def handler(event: dict) -> dict:
    size = event.get("size", 1000)
    # Python keeps this sequence stable across versions, which igraph's graph generators do not promise.
    draw = random.Random(event.get("seed", 1)).random
    edges = [(page, int(draw() * page)) for page in range(1, size) for _ in range(LINKS)]
    ranks = igraph.Graph(size, edges, directed=True).pagerank()
    top = max(range(size), key=ranks.__getitem__)
    return {"size": size, "edges": len(edges), "top": top, "rank": round(ranks[top], 6)}
