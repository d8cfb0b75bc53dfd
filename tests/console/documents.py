"""Where the screenshots of the console's tests go: into the manual if KONIK_DOCUMENTS is set."""

import os
from pathlib import Path

ROOT = Path(__file__).parents[2]

SEEN = ROOT / "build" / "console"

ARE_WRITTEN = "KONIK_DOCUMENTS" in os.environ
"""Otherwise the pictures are kept in `build/`, so that one can look at what a test has seen."""
IMAGES = ROOT / "docs" / "images" if ARE_WRITTEN else SEEN
