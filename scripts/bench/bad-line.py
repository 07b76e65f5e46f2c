#!/usr/bin/env python3
"""Runs a command in a network namespace of its own, whose loopback is a slow line that loses packets.

    sudo scripts/bench/bad-line.py ROUND_TRIP_MS LOSS_PERCENT MBIT node dist/scripts/bench/transport.js quic,tls

TCP and UDP take the same line, of MTU 1500. It needs iproute2, but no netem, which not every kernel has.
It is Python because Node.js cannot make a TUN device, and keeps up to some 200 Mbit/s.
"""

import collections
import ctypes
import fcntl
import os
import random
import select
import struct
import subprocess
import sys
import time

CLONE_NEWNET = 0x40000000
TUNSETIFF = 0x400454CA
TUN_WITHOUT_HEADER = 0x1001
QUEUE_SECONDS = 0.02
# What this machine sends goes to the line; only what comes from there is delivered.
SETUP = """
ip link set lo up
ip link set line up txqueuelen 10000
cd /proc/sys/net/ipv4/conf
echo 1 | tee all/route_localnet > all/accept_local
echo 0 | tee all/rp_filter > line/rp_filter
ip route add 127.0.0.0/8 dev line src 127.0.0.1 table 7
ip rule add pref 100 lookup local
ip rule del pref 0
ip rule add pref 10 iif lo lookup 7
"""


def carry(line, command, round_trip_ms, loss_percent, mbit):
    under_way = collections.deque()
    free_at = 0
    while under_way or command.poll() is None:
        patience = max(0, under_way[0][0] - time.monotonic()) if under_way else 0.1
        select.select([line], [], [], patience)
        now = time.monotonic()
        while packet := line.read(1500):
            if 100 * random.random() >= loss_percent and free_at < now + QUEUE_SECONDS:
                free_at = max(free_at, now) + 8e-6 * len(packet) / mbit
                under_way.append((free_at + round_trip_ms / 2000, packet))
        while under_way and under_way[0][0] <= now:
            line.write(under_way.popleft()[1])


def main(arguments):
    if len(arguments) < 4:
        return __doc__
    numbers = [float(number) for number in arguments[:3]]
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        return "no network namespace: that takes root"
    with open("/dev/net/tun", "r+b", buffering=0) as line:
        os.set_blocking(line.fileno(), False)
        fcntl.ioctl(line, TUNSETIFF, struct.pack("16sH22x", b"line", TUN_WITHOUT_HEADER))
        subprocess.run(["sh", "-ec", SETUP], check=True)
        command = subprocess.Popen(arguments[3:])
        carry(line, command, *numbers)
        return command.wait()


sys.exit(main(sys.argv[1:]))
