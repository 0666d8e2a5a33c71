"""Builds and describes trees of files, with what Node cannot set: attributes, FIFOs and exact times. See trees.ts."""

import hashlib, json, os, random, shutil, stat, sys, tarfile

BLOCK = 4096


def remove(path):
    if os.path.isdir(path) and not os.path.islink(path):
        shutil.rmtree(path)
    elif os.path.lexists(path):
        os.unlink(path)


def make_parents(parts, owner):
    for depth in range(1, len(parts)):
        parent = b"/".join(parts[:depth])
        if os.path.islink(parent) or not os.path.isdir(parent):
            remove(parent)
            os.mkdir(parent)
            os.chown(parent, owner.st_uid, owner.st_gid)


def walk(directory=b"."):
    for name in sorted(os.listdir(directory)):
        path = directory + b"/" + name
        yield path
        if stat.S_ISDIR(os.lstat(path).st_mode):
            yield from walk(path)


def build(entries):
    """Each entry replaces whatever is at its path."""
    owner = os.stat(".")
    for entry in entries:
        parts = [part.encode("latin1") for part in entry["path"]]
        path, kind = b"/".join(parts), entry["kind"]
        make_parents(parts, owner)
        if kind != "directory" or os.path.islink(path) or not os.path.isdir(path):
            remove(path)
        if kind == "nothing":
            continue
        if kind == "hard link":
            files = [each for each in walk() if stat.S_IFMT(os.lstat(each).st_mode) in (stat.S_IFREG, stat.S_IFLNK)]
            if files:
                os.link(files[entry["mode"] % len(files)], path, follow_symlinks=False)
            continue
        if kind == "directory":
            os.makedirs(path, exist_ok=True)
        elif kind == "fifo":
            os.mkfifo(path)
        elif kind == "symbolic link":
            os.symlink(entry["target"].encode("latin1"), path)
        else:
            with open(path, "wb") as file:
                for offset, text in entry["extents"]:
                    file.seek(offset)
                    file.write(text.encode("latin1"))
                file.truncate(file.seek(0, os.SEEK_END) + entry["tail"])
        os.chown(path, owner.st_uid, owner.st_gid, follow_symlinks=False)
        if kind in ("file", "directory"):
            for name, value in entry["attributes"]:
                os.setxattr(path, b"user." + name.encode("latin1"), value.encode("latin1"))
        if kind != "symbolic link":
            os.chmod(path, entry["mode"])
        os.utime(path, ns=(0, int(entry["mtimeNs"])), follow_symlinks=False)


def digest(path):
    """Hashes the blocks that are not all zero, without reading the holes."""
    hashed, at = hashlib.md5(), 0
    with open(path, "rb", buffering=0) as file:
        while True:
            try:
                at = file.seek(at, os.SEEK_DATA) // BLOCK * BLOCK
            except OSError:
                return hashed.hexdigest()
            block = os.pread(file.fileno(), BLOCK, at)
            if block.strip(b"\0"):
                hashed.update(b"%d " % at + block)
            at += BLOCK


def describe(_):
    tree, first = {}, {}
    for path in walk():
        found, name = os.lstat(path), path[2:].decode("latin1")
        facts = {"mode": stat.filemode(found.st_mode), "mtimeNs": str(found.st_mtime_ns)}
        facts["sameAs"] = first.setdefault(found.st_ino, name)
        if stat.S_ISLNK(found.st_mode):
            facts["target"] = os.readlink(path).decode("latin1")
        else:
            keys = [key for key in os.listxattr(path) if key.startswith("user.")]
            facts["attributes"] = {ascii(key): os.getxattr(path, key).hex() for key in keys}
        if stat.S_ISREG(found.st_mode):
            facts.update(size=found.st_size, digest=digest(path), usedMib=found.st_blocks >> 11)
        tree[name] = facts
    return tree


def shuffle(seed):
    """Reorders the members of the file `archive`. A hard link can only follow its target."""
    with open("archive", "r+b") as file:
        with tarfile.open(fileobj=file) as archive:
            members, end = archive.getmembers(), archive.offset
        file.seek(0)
        whole = file.read()
        ends = [member.offset for member in members[1:]] + [end]
        pieces = [(member.islnk(), whole[member.offset : stop]) for member, stop in zip(members, ends)]
        random.Random(seed).shuffle(pieces)
        file.seek(0)
        file.write(b"".join(piece for _, piece in sorted(pieces, key=lambda each: each[0])))


os.chdir(sys.argv[2])
print(json.dumps(globals()[sys.argv[1]](json.load(sys.stdin))))
