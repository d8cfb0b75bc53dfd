"""Lets a test reach the limit of fuel without spending 50 million units."""

from msgspec.structs import replace

from konik.statemachine import limits
from konik.statemachine.programs import meter


def limit_fuel(monkeypatch, fuel=200_000):
    """Scales the fuel of a session down, and with it the levels of the queue and what a stopped computation keeps."""
    monkeypatch.setattr(meter, "LARGE", replace(meter.LARGE, fuel=fuel))
    monkeypatch.setattr(limits, "FUEL_KEPT_MAX", fuel // 10)
    monkeypatch.setattr(limits, "COMPUTATION_LEVELS", (fuel // 4, fuel // 2))
    monkeypatch.setattr(limits, "FUEL_PER_IDLE_SLICE", min(limits.FUEL_PER_IDLE_SLICE, fuel // 10))
