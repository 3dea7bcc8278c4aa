# SPDX-License-Identifier: Apache-2.0
"""delay.py DEVICE MILLISECONDS: gives each packet back to a tun device after that time. Not every kernel has netem."""

import asyncio
import fcntl
import os
import struct
import sys

TUNSETIFF = 0x400454CA
IFF_TUN = 0x0001
IFF_NO_PI = 0x1000


def main(name, milliseconds):
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
    loop = asyncio.new_event_loop()
    loop.add_reader(device, lambda: loop.call_later(int(milliseconds) / 1000, os.write, device, os.read(device, 65536)))
    loop.run_forever()


if __name__ == "__main__":
    main(*sys.argv[1:])
