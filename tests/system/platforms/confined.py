"""Runs a command with the mounts of a container or a hardened service: `python confined.py SETTINGS COMMAND…`.

It must be started in a mount and a network namespace of its own. So no mount is seen outside, and a server that
listens on all addresses can't be reached from anywhere else. Only the standard library is imported.
"""

import fcntl
import json
import os
import socket
import struct
import subprocess
import sys
from pathlib import Path
from typing import Final, NamedTuple

TMP: Final = Path("/tmp")  # noqa: S108 - it is replaced
_SIOCSIFFLAGS: Final = 0x8914
_IFF_UP: Final = 1


class Confinement(NamedTuple):
    """What the command sees."""

    tmp_flags: str
    """The mount flags of its own /tmp."""
    is_read_only: bool
    state: str
    """The only other folder that it may write to, and its working directory."""
    state_flags: str
    volume: str
    """Where that folder really is."""
    needed: list[str]
    """The folders with its program, which may be under /tmp."""


def mount(*arguments: str | Path) -> None:
    subprocess.run(["mount", "--no-mtab", *arguments], check=True)


def mount_point(path: Path) -> Path:
    return next(each for each in (path, *path.parents) if each.is_mount())


def detach_under_tmp(needed: list[Path]) -> None:
    """The namespace has copies of other tests' mounts, which would keep their loop devices busy."""
    for line in reversed(Path("/proc/self/mounts").read_text().splitlines()):
        point = Path(line.split()[1])
        if TMP in point.parents and not any(path.is_relative_to(point) for path in needed):
            subprocess.run(["umount", "--no-mtab", "--lazy", point], capture_output=True)


def confine(settings: Confinement) -> None:
    needed, state = [Path(path).resolve() for path in settings.needed], Path(settings.state)
    detach_under_tmp([*needed, Path(settings.volume)])
    mount("-t", "tmpfs", "tmpfs", state.parent)
    state.mkdir()
    mount("--bind", settings.volume, state)
    mount("-o", f"remount,bind,{settings.state_flags}", state)
    staged = state.parent / "tmp"
    staged.mkdir()
    mount("-t", "tmpfs", "-o", settings.tmp_flags, "tmpfs", staged)
    for path in (path for path in needed if TMP in path.parents):
        (staged / path.relative_to(TMP)).mkdir(parents=True, exist_ok=True)
        mount("-o", "bind,ro", path, staged / path.relative_to(TMP))
    if settings.is_read_only:
        for point in {mount_point(path) for path in (Path("/"), Path("/var/tmp"), *needed)}:  # noqa: S108
            mount("-o", "remount,bind,ro", point)
    mount("--move", staged, TMP)
    os.chdir(state)
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, _SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", _IFF_UP))


if __name__ == "__main__":
    if os.path.samefile("/proc/self/ns/mnt", f"/proc/{os.getppid()}/ns/mnt"):
        sys.exit("this needs a mount namespace of its own")
    confine(Confinement(*json.loads(sys.argv[1])))
    os.execvp(sys.argv[2], sys.argv[2:])  # noqa: S606 - the test's own command
