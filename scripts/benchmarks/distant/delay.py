"""A program for the router: it makes a TUN device, and gives each packet back after a delay.

Not every kernel has netem, which would do the same. Usage: `delay.py DEVICE MILLISECONDS`.
"""

import fcntl
import os
import select
import struct
import sys
import time
from collections import deque

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
"""From <linux/if_tun.h>."""


def main(name: str, delay_s: float) -> None:
    """Run until standard input is closed."""
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
    os.write(1, b"ready\n")
    held: deque[tuple[float, bytes]] = deque()
    while True:
        wait_s = max(0, held[0][0] - time.monotonic()) if held else None
        readable, _, _ = select.select([device, 0], [], [], wait_s)
        if 0 in readable:
            return
        if readable:
            held.append((time.monotonic() + delay_s, os.read(device, 65_536)))
        while held and held[0][0] <= time.monotonic():
            os.write(device, held.popleft()[1])


if __name__ == "__main__":
    main(sys.argv[1], float(sys.argv[2]) / 1_000)
