"""Prints each figure as soon as it is measured, with its target."""

from typing import Final

from rich.filesize import decimal

COPY_RATIO_MAX: Final = 3
LATENCY_RATIO_MAX: Final = 3
CPU_RATIO_MAX: Final = 1.1
LOST_SECONDS_MAX: Final = 15
SCALING_MAX: Final = 1.2
"""A larger state may take this much more time for each byte, and this much more private memory in all."""


class Results:
    """The rows of all sizes. Measure the smallest size first."""

    def __init__(self) -> None:
        self.size = 0
        self.has_missed = False
        self._smallest: dict[str, tuple[int, float, int]] = {}

    def note(self, measure: str, text: str) -> None:
        print(f"{decimal(self.size):>9}  {measure:<40}  {text}", flush=True)

    def fail(self, measure: str, reason: str) -> None:
        self.has_missed = True
        self.note(measure, f"FAILED: {reason}")

    def check(self, measure: str, value: float, most: float, details: str = "") -> None:
        self.has_missed |= value > most
        self.note(measure, f"{value:.3g}{details}; target {most:g}: {'MISSED' if value > most else 'met'}")

    def ratio(self, measure: str, value: float, base: float, unit: str, most: float) -> None:
        self.check(measure, value / base, most, f" times ({value:,.1f} against {base:,.1f} {unit})")

    def scaling(self, operation: str, seconds: float, private_bytes: int) -> None:
        size, base_s, base_bytes = self._smallest.setdefault(operation, (self.size, seconds, private_bytes))
        self.note(operation, f"{seconds:,.1f} s, and {private_bytes >> 20} MiB of private memory in the largest node")
        if size < self.size:
            against = f"against {decimal(size)}"
            self.ratio(f"{operation}: time {against}", seconds, base_s, "s", SCALING_MAX * self.size / size)
            self.ratio(f"{operation}: memory {against}", private_bytes / 2**20, base_bytes / 2**20, "MiB", SCALING_MAX)
