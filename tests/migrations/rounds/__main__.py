"""Switches runs of random loops to random edits, and prints the failures. Exits with 1 if there is any.

python -m tests.migrations.rounds --cases 20000 --processes 2                fresh seeds
python -m tests.migrations.rounds --seed 17 --rule calls --script case.py    shrinks a failure to a program
"""

import sys

from tests.migrations.__main__ import main
from tests.migrations.rounds import campaigns, programs

if __name__ == "__main__":
    sys.exit(main(campaigns.run, programs.EDITS, __doc__))
