"""Encrypted files: who can read them, and that no failure goes unnoticed."""

import errno
import io
import random
import sys
import zlib

import pyrage
import pytest

from konik.cluster.recovery import backup_file
from konik.sdk.admin.encryption import (
    Damaged,
    MissingKey,
    PrivateKeys,
    is_encrypted_to,
    label_of,
    public_keys,
)
from konik.sdk.errors import SettingError
from tests.unit.sdk.admin.backup_files import SECRET_A, SECRET_B, A, B, encrypted

AGE = b"age-encryption.org/v1\n"


@pytest.fixture
def decrypted(tmp_path):
    def decrypt(stored, secrets):
        (tmp_path / "keys").write_text(secrets)
        (tmp_path / "stored").write_bytes(stored)
        PrivateKeys([tmp_path / "keys"]).decrypt(tmp_path / "stored", tmp_path / "plain")
        return (tmp_path / "plain").read_bytes()

    return decrypt


@pytest.mark.parametrize("size", [0, 1, 65_536, 200_001])
def test_each_recipient_reads_the_file_also_with_age_alone(size, decrypted):
    stored = encrypted(content := random.Random(1).randbytes(size), A, B)
    assert decrypted(stored, SECRET_A) == decrypted(stored, SECRET_B) == content
    key = pyrage.x25519.Identity.from_str(SECRET_A.split()[-1])
    assert pyrage.decrypt(stored[stored.index(AGE) :], [key]) == content


def test_another_key_is_not_taken_for_damage(decrypted):
    with pytest.raises(MissingKey, match="no given key opens stored"):
        decrypted(encrypted(b"x", A), SECRET_B)
    assert decrypted(encrypted(b"x", A), SECRET_B + SECRET_A) == b"x"


def test_damage_is_found_without_a_key(tmp_path):
    stored, path = encrypted(b"x", A), tmp_path / "stored"
    keys_digest = range(stored.index(AGE) - 20, stored.index(AGE) - 4)  # Damage in it only causes a new base.
    for at in set(range(0, len(stored), 3)).difference(keys_digest):
        for damaged in (stored[:at], stored[:at] + bytes([stored[at] ^ 1]) + stored[at + 1 :]):
            path.write_bytes(damaged)
            with pytest.raises(Damaged):
                label_of(path)


def test_a_truncated_file_with_a_right_checksum_is_refused(decrypted):
    stored = encrypted(bytes(100_000), A)[:-1]
    start = stored.index(AGE)
    with pytest.raises(Damaged):
        decrypted(stored[: start - 4] + zlib.crc32(stored[start:]).to_bytes(4) + stored[start:], SECRET_A)


@pytest.mark.parametrize("size", [1, 500_000])
def test_a_full_disk_fails_the_writer(size):
    class Full(io.BytesIO):
        def write(self, data):
            if self.tell() + len(data) > 100:
                raise OSError(errno.ENOSPC, "full")
            return super().write(data)

    with pytest.raises(OSError, match="full"):
        encrypted(bytes(size), A, file=Full())


def test_the_header_tells_whether_the_keys_have_changed():
    assert is_encrypted_to(encrypted(b"x", A, B), [B, A, A]) and is_encrypted_to(b"plain", [])
    assert not any(is_encrypted_to(encrypted(b"x", A), others) for others in ([], [B], [A, B]))
    assert not is_encrypted_to(b"plain", [A])


def test_a_reader_of_plain_files_sees_a_later_format(tmp_path):
    (tmp_path / "stored").write_bytes(encrypted(b"x", A))
    with (tmp_path / "stored").open("rb") as file, pytest.raises(backup_file.BackupRefused, match="unknown format 4"):
        backup_file.read_head(file)


def test_a_misplaced_key_is_refused_and_not_printed(tmp_path):
    secret = SECRET_A.split()[-1]
    (tmp_path / "cut").write_text(secret[:-1])
    (tmp_path / "public").write_text(A)
    for mistake in (
        lambda: public_keys([A, secret]),
        lambda: public_keys([""]),
        lambda: PrivateKeys([tmp_path / "cut"]),
        lambda: PrivateKeys([tmp_path / "public"]),
        lambda: PrivateKeys([tmp_path / SECRET_A]),
    ):
        with pytest.raises(SettingError) as refused:
            mistake()
        assert secret[20:40] not in str(refused.value)


def test_only_encryption_needs_pyrage(monkeypatch):
    monkeypatch.setitem(sys.modules, "pyrage", None)
    assert encrypted(b"x", *public_keys([])) == b"x"
    with pytest.raises(SettingError, match="pip install"):
        public_keys([A])
