"""Three claims, with a drawn photo and an invoice each."""

import struct
import zlib
from datetime import date

from claims import PRICES, Claim

from konik.sdk import File


def photo(name: str, radius: int) -> File:
    """A PNG of a wooden floor with a stain."""

    def chunk(kind: bytes, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    def pixel(x: int, y: int) -> bytes:
        is_joint, is_wet = y % 30 == 0 or (x + y // 30 * 70) % 160 == 0, (x - 170) ** 2 + 3 * (y - 130) ** 2 < radius**2
        return bytes(int(each * (0.6 if is_joint else 1) * (0.62 if is_wet else 1)) for each in (205, 164, 112))

    rows = b"".join(b"\0" + b"".join(pixel(x, y) for x in range(320)) for y in range(240))
    chunks = (b"IHDR", struct.pack(">IIBBBBB", 320, 240, 8, 2, 0, 0, 0)), (b"IDAT", zlib.compress(rows)), (b"IEND", b"")
    return File.of(name, b"\x89PNG\r\n\x1a\n" + b"".join(chunk(*each) for each in chunks))


def invoice() -> File:
    """A PDF of one page."""
    lines = "".join(f"({name}: {price}) Tj 0 -24 Td " for name, price in PRICES.items())
    text = f"BT /F 16 Tf 40 340 Td {lines}ET".encode("latin-1")
    objects = [
        b"<</Type/Catalog/Pages 2 0 R>>",
        b"<</Type/Pages/Kids[3 0 R]/Count 1>>",
        b"<</Type/Page/Parent 2 0 R/MediaBox[0 0 595 380]/Contents 4 0 R/Resources<</Font<</F 5 0 R>>>>>>",
        b"<</Length %d>>stream\n%s\nendstream" % (len(text), text),
        b"<</Type/Font/Subtype/Type1/BaseFont/Helvetica/Encoding/WinAnsiEncoding>>",
    ]
    body, table = b"%PDF-1.4\n", b"xref\n0 6\n0000000000 65535 f \n"
    for number, each in enumerate(objects, 1):
        table += b"%010d 00000 n \n" % len(body)
        body += b"%d 0 obj\n%s\nendobj\n" % (number, each)
    return File.of("invoice.pdf", body + table + b"trailer<</Size 6/Root 1 0 R>>\nstartxref\n%d\n%%%%EOF\n" % len(body))


DOCUMENTS = [photo("floor.png", 130), photo("corner.png", 70), invoice()]
CLAIMS = [
    Claim(
        f"P-{number}",
        name,
        f"{name.split()[0].lower()}@example.com",
        date(2027, 1, 2),
        "The dishwasher leaked.",
        "DE02120300000000202051",
        DOCUMENTS,
    )
    for number, name in enumerate(("Ada Okafor", "Ben Larsen", "Chen Wei"), 1041)
]
