"""Usage: protect_stack FILE...

Makes 64-bit little-endian ELF files stop asking for an executable stack. libswiftRuntime.so asks
for one that it does not use, and so cannot be loaded under the unit's MemoryDenyWriteExecute.
"""

import mmap
import struct
import sys

PT_GNU_STACK = 0x6474E551
PF_X = 1

for path in sys.argv[1:]:
    with open(path, "r+b") as file, mmap.mmap(file.fileno(), 0) as image:
        if image[:6] != b"\x7fELF\x02\x01":
            sys.exit(f"{path} is not a 64-bit little-endian ELF file")
        # e_phoff, e_phentsize and e_phnum: where the program headers are.
        first, size, count = struct.unpack_from("<32xQ14xHH", image)
        for offset in range(first, first + size * count, size):
            kind, flags = struct.unpack_from("<II", image, offset)
            if kind == PT_GNU_STACK:
                struct.pack_into("<II", image, offset, kind, flags & ~PF_X)
