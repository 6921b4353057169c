"""Decrypts an object by docs/design/encryption.md: decrypt.py KEY_FILE <OBJECT >PLAINTEXT"""

import base64
import hashlib
import itertools
import struct
import sys
import zlib

from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

keys = {}
with open(sys.argv[1]) as lines:
    for line in lines:
        if words := line.split("#")[0].split():
            key = base64.b64decode(words[-1])
            keys[hashlib.sha256(b"millstream key id" + key).digest()[:8]] = key

source = sys.stdin.buffer
header = source.read(52)
magic, version, key_id, salt, crc = struct.unpack(">4sI8s32sI", header)
assert (magic, version, crc) == (b"MSEN", 1, zlib.crc32(header[:48]))
cipher = AESGCM(HKDF(SHA256(), 32, salt, b"millstream object").derive(keys[key_id]))
for number in itertools.count():
    chunk = source.read(65536 + 16)
    last = not source.peek(1)
    sys.stdout.buffer.write(cipher.decrypt(number.to_bytes(11, "big") + bytes([last]), chunk, header))
    if last:
        break
