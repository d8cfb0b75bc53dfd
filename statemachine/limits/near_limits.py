"""Remembers the workflows whose runs come near a limit, so that an alert can name them. Nothing is stored."""

from typing import Final

SERIES_MAX: Final = 100
KEPT_MS: Final = 3_600_000


class NearLimits:
    """Keeps the highest share of a limit that a workflow has used, until it has stayed below half for KEPT_MS."""

    def __init__(self) -> None:
        self._peaks: dict[tuple[str, ...], tuple[float, int]] = {}
        """The share and its expiry, by tenant, workflow and limit. The least recently noted comes first."""

    def note(self, tenant: str, workflow: str, limit: str, share: float, now_ms: int) -> None:
        """Records the use of more than half of a limit. Callers check that, because they run in every step."""
        key, share = (tenant, workflow, limit), min(share, 1.0)
        peak, expiry_ms = self._peaks.pop(key, (0.0, 0))
        self._peaks[key] = max(share, peak) if now_ms < expiry_ms else share, now_ms + KEPT_MS
        if len(self._peaks) > SERIES_MAX:
            del self._peaks[next(iter(self._peaks))]

    def shares(self, now_ms: int) -> dict[tuple[str, ...], float]:
        return {key: share for key, (share, expiry_ms) in self._peaks.items() if now_ms < expiry_ms}
