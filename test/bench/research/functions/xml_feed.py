"""Builds a feed of articles as XML, and again for some readers. Size: articles, some 1.5 KiB of elements and text each."""
import sys
from xml.etree import ElementTree


def main(size):
    feed = ElementTree.Element("feed")
    for number in range(size):
        article = ElementTree.SubElement(feed, "article", {"id": str(number), "section": f"s{number % 9}"})
        for name, text in (("title", f"Title {number}"), ("author", f"a{number % 61}"), ("text", f"{number} & more " * 8)):
            ElementTree.SubElement(article, name).text = text
    written = 0
    for reader in range(max(1, min(9, 4000 // size))):
        chosen = ElementTree.Element("feed", {"reader": str(reader)})
        chosen.extend([article for article in feed if article.get("section") != f"s{reader}"])
        for title in chosen.iterfind("article/title"):
            title.set("read", str(len(title.text) + reader & 1))
        written += len(ElementTree.tostring(chosen))
    print(written)


main(int(sys.argv[-1]))
