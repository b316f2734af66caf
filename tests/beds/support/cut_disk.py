"""Stops the ext4 of a disk image without writing its cache: cut_disk.py MOUNT_POINT IMAGE"""

import fcntl
import os
import struct
import sys
from pathlib import Path

EXT4_IOC_SHUTDOWN = 0x8004587D
NO_LOG_FLUSH = 2

mount_point, image = sys.argv[1:]
descriptor = os.open(mount_point, os.O_RDONLY | os.O_DIRECTORY)
device = os.fstat(descriptor).st_dev
# On any other directory, the call would stop the host's own file system.
backing = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
if not backing.exists() or backing.read_text().strip() != os.path.realpath(image):
    sys.exit(f"{mount_point} is not the mount point of {image}")
fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
