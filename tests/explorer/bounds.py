"""How much `make test`, `make thorough` and `make soak` explore."""

from tests.explorer.campaigns import Exhaustive

GATE = (Exhaustive(size=1, depth=3), Exhaustive(size=2, depth=2, stride=5))

THOROUGH = (Exhaustive(size=1, depth=3), Exhaustive(size=2, depth=2))

SOAK = THOROUGH
