"""A directory that never changes, with each kind of file and metadata that a copy has to keep.

`tree.py DIRECTORY` prints the checksum of its contents and metadata.
"""

import hashlib
import os
import stat
import struct
import sys
from collections.abc import Iterator
from pathlib import Path

FILES_PER_DIRECTORY = 250
HOLE_BYTES = 32 << 20
# The kernel's encoding of user::rw-, user:1234:r--, group::r--, mask::r--, other::---.
ACL_ENTRIES = [(1, 6, -1), (2, 4, 1234), (4, 4, -1), (16, 4, -1), (32, 0, -1)]
ACL = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in ACL_ENTRIES)


def create(root: Path, files: int, total_bytes: int) -> None:
    for number in range(files):
        directory = root / str(number // FILES_PER_DIRECTORY)
        if number % FILES_PER_DIRECTORY == 0:
            directory.mkdir(parents=True)
        (directory / str(number)).write_bytes(os.urandom(total_bytes // files))
    for name in ("owned", "setuid", "attributes", "acl", "-a name\nwith 'quotes' and $signs"):
        (root / name).write_text(name)
    if os.getuid() == 0:
        os.chown(root / "owned", 1234, 5678)
    (root / "owned").chmod(0o400)
    (root / "setuid").chmod(0o4751)
    (root / "empty").mkdir(0o1700)
    os.setxattr(root / "attributes", "user.lab", b"\0binary\xff")
    os.setxattr(root / "acl", "system.posix_acl_access", ACL)
    os.link(root / "0/0", root / "hard-link")
    os.symlink("0/0", root / "relative-link")
    os.symlink("/no/such/file", root / "dangling-link")
    with (root / "sparse").open("wb") as sparse:
        sparse.seek(HOLE_BYTES)
        sparse.write(b"end")


def entries(directory: str) -> Iterator[tuple[str, os.stat_result]]:
    for name in sorted(os.listdir(directory)):
        path = f"{directory}/{name}"
        status = os.lstat(path)
        yield path, status
        if stat.S_ISDIR(status.st_mode):
            yield from entries(path)


def inventory(root: Path) -> str:
    """Reads no contents, so its time does not depend on the number of bytes."""
    sizes = [status.st_size for _, status in entries(str(root)) if not stat.S_ISDIR(status.st_mode)]
    return f"{sum(sizes)} bytes in {len(sizes)} files"


def checksum(root: str) -> str:
    digest = hashlib.sha256()
    first_names: dict[int, str] = {}
    for path, status in entries(root):
        name = path[len(root):]
        metadata = (status.st_mode, status.st_uid, status.st_gid, int(status.st_mtime))
        digest.update(repr((name, first_names.setdefault(status.st_ino, name), metadata)).encode())
        if stat.S_ISLNK(status.st_mode):
            digest.update(os.readlink(path).encode())
            continue
        digest.update(repr([(key, os.getxattr(path, key)) for key in sorted(os.listxattr(path))]).encode())
        if stat.S_ISREG(status.st_mode):
            with open(path, "rb") as file:
                digest.update(file.read())
    return digest.hexdigest()


if __name__ == "__main__":
    print(checksum(sys.argv[1]))
