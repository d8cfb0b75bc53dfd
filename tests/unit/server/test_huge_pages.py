"""Which memory of a server process moves to huge pages."""

from unittest.mock import Mock

import pytest

from konik.server import runtime

MIB = 1 << 20


def mapping(start, mib, used_mib, access="rw-p"):
    """Describes a mapping as /proc/PID/smaps does, with fewer lines."""
    return (
        f"{start:x}-{start + mib * MIB:x} {access} 00000000 00:00 0 \n"
        f"Size:     {mib << 10} kB\nAnonymous:     {used_mib << 10} kB\nAnonHugePages:   0 kB\nVmFlags: rd wr mr\n"
    )


@pytest.fixture
def madvise(monkeypatch, tmp_path):
    mappings = (
        mapping(0x1000_0000, 8, 8, "r-xp"),
        mapping(0x2000_0000, 20, 19),
        mapping(0x3000_0000, 8, 1),  # such as a thread's stack
        mapping(0x4000_0000, 1, 1),
        mapping(0x5000_0000, 8, 8, "rw-s"),
        mapping(0x7F00_0000_0000, 4, 4),
    )
    for name, content in (("_MAPPINGS", "".join(mappings)), ("_HUGE_PAGE_SETTING", "always [madvise] never\n")):
        (tmp_path / name).write_text(content)
        monkeypatch.setattr(runtime, name, tmp_path / name)
    libc = Mock()
    monkeypatch.setattr(runtime.ctypes, "CDLL", lambda _: libc)
    return libc.madvise


def test_only_large_private_mappings_that_are_nearly_full_get_huge_pages(madvise):
    runtime.use_huge_pages()
    moved = [(call.args[0].value, call.args[1].value) for call in madvise.call_args_list]
    assert moved == [(0x2000_0000, 20 * MIB), (0x7F00_0000_0000, 4 * MIB)]


def test_a_machine_that_disables_huge_pages_gets_none(madvise):
    runtime._HUGE_PAGE_SETTING.write_text("always madvise [never]\n")
    runtime.use_huge_pages()
    madvise.assert_not_called()


def test_a_system_without_huge_pages_is_left_alone(madvise):
    runtime._HUGE_PAGE_SETTING.unlink()
    runtime.use_huge_pages()
    madvise.assert_not_called()
