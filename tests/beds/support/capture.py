"""Prints the raw IPv4 packets that pass between the machines on a bridge: capture.py BRIDGE HOST_ADDRESS."""

import os
import socket
import sys

ALL_PROTOCOLS = 3
bridge, host = sys.argv[1], socket.inet_aton(sys.argv[2])
with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0) as capture:
    capture.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 24)
    capture.bind((bridge, ALL_PROTOCOLS))
    while frame := capture.recv(1 << 17):
        if frame[12:14] == b"\x08\x00" and host not in (frame[26:30], frame[30:34]):
            os.write(1, frame)
