"""Callers who show a token of a real identity provider: who gets in, as whom, and what the others are told."""

import asyncio
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric.rsa import generate_private_key

from konik.cluster.config import OAuth
from konik.server.auth import provider, tokens
from konik.server.auth.tokens import Tokens
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.security.identity import CallerIdentity
from tests.processes.identity_provider import AUDIENCE, CLIENT, USER, IdentityProvider

pytestmark = [pytest.mark.slow, pytest.mark.asyncio]

SERVICE = CallerIdentity(CLIENT, is_service=True).pack()


@pytest.fixture(scope="module")
def issuer(tmp_path_factory: pytest.TempPathFactory) -> Iterator[IdentityProvider]:
    with IdentityProvider(tmp_path_factory.mktemp("tokens") / "provider") as issuer:
        yield issuer


def signed(provider: IdentityProvider, **settings: Any) -> Tokens:
    """A listener that reads tokens itself."""
    return Tokens(OAuth(**{"issuer": provider.issuer, "audience": AUDIENCE} | settings))


def asking(provider: IdentityProvider, **settings: Any) -> Tokens:
    """One that asks the provider."""
    return signed(provider, client_id=CLIENT, client_secret_file=provider.secret_file, **settings)


BOTH = pytest.mark.parametrize("listener", [signed, asking])


def call(*authorization: str) -> Any:
    metadata = [("tenantid", "default"), *(("authorization", each) for each in authorization)]
    return SimpleNamespace(invocation_metadata=lambda: metadata)


async def refusal(known: Tokens, *authorization: str) -> tuple[Code, str]:
    with pytest.raises(Rejection) as refused:
        await known.identify(call(*authorization))
    return refused.value.code, refused.value.message


@BOTH
async def test_a_program_is_its_client_id_and_a_person_the_user(issuer, listener):
    known = listener(issuer)
    assert await known.identify(call(f"Bearer {issuer.clients_token()}")) == SERVICE
    assert await known.identify(call(f"bearer  {issuer.users_token()} ")) == CallerIdentity(USER, is_login=True).pack()


async def test_the_word_bearer_may_be_missing_as_in_the_published_python_client(issuer):
    assert await signed(issuer).identify(call(issuer.clients_token())) == SERVICE


@BOTH
@pytest.mark.parametrize("authorization", [(), ("",), ("Bearer",), ("Bearer ",)])
async def test_who_shows_no_token_is_told_so(issuer, listener, authorization):
    assert await refusal(listener(issuer), *authorization) == (Code.UNAUTHENTICATED, "Token is empty")


@BOTH
async def test_a_token_for_somebody_else_is_refused(issuer, listener):
    code, message = await refusal(listener(issuer, audience="another"), issuer.clients_token())
    assert (code, message) == (Code.UNAUTHENTICATED, "Invalid token: it is not for the audience another")


def forged(issuer: IdentityProvider, key: Any, algorithm: str, **claims: object) -> str:
    """A token that names a key of the provider."""
    own = issuer.clients_token()
    said = jwt.decode(own, options={"verify_signature": False}) | claims
    return jwt.encode(said, key, algorithm, {"kid": jwt.get_unverified_header(own)["kid"]})


async def test_what_the_provider_has_not_signed_is_refused(issuer):
    mine = generate_private_key(65537, 2048)
    for token in (forged(issuer, mine, "RS256"), forged(issuer, None, "none"), forged(issuer, "x" * 32, "HS256"), "x"):
        code, message = await refusal(signed(issuer), token)
        assert code is Code.UNAUTHENTICATED and message.startswith("Invalid token: ")


async def test_a_token_that_the_provider_does_not_know_is_not_active(issuer):
    token = issuer.clients_token()
    issuer.revoke(token)
    for one in (token, "nonsense"):
        assert await refusal(asking(issuer), one) == (Code.UNAUTHENTICATED, "Access token is not active")


async def test_new_keys_of_the_provider_are_fetched_when_a_token_names_one(issuer, monkeypatch):
    monkeypatch.setattr(provider, "KEYS_SECONDS_MIN", 0.0)
    known = signed(issuer)
    before = issuer.clients_token()
    await known.identify(call(before))
    issuer.change_keys()
    assert await known.identify(call(issuer.clients_token())) == SERVICE
    assert await signed(issuer).identify(call(before)) == SERVICE


class Provider:
    """Counts what the real one is asked."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.questions: list[str] = []
        ask = provider.Provider._request

        async def counted(this: provider.Provider, method: str, url: str, **options: Any) -> Any:
            self.questions.append(url)
            return await ask(this, method, url, **options)

        monkeypatch.setattr(provider.Provider, "_request", counted)


@BOTH
async def test_a_token_that_was_seen_costs_no_question_until_its_time_is_over(issuer, listener, monkeypatch):
    known, asked, token = listener(issuer), Provider(monkeypatch), issuer.clients_token()
    await known.identify(call(token))
    before = len(asked.questions)
    monkeypatch.setattr(jwt, "decode", None)
    for _ in range(100):
        await known.identify(call(token))
    assert len(asked.questions) == before
    monkeypatch.undo()
    now = tokens.time()
    monkeypatch.setattr(tokens, "time", lambda: now + 3_700)
    assert await refusal(known, token) == (Code.UNAUTHENTICATED, "Token is not active")


async def test_invented_keys_and_many_callers_at_once_do_not_trouble_the_provider(issuer, monkeypatch):
    known, asked = signed(issuer), Provider(monkeypatch)
    claims = jwt.encode({"aud": AUDIENCE}, "x" * 32, "HS256", {"kid": "invented"})
    refusals = await asyncio.gather(*(refusal(known, claims) for _ in range(50)))
    assert {code for code, _ in refusals} == {Code.UNAUTHENTICATED}
    assert len(asked.questions) == 2  # where the keys are, and the keys


async def test_no_more_tokens_are_remembered_than_there_is_room_for(issuer, monkeypatch):
    monkeypatch.setattr(tokens, "CACHE_ENTRIES_MAX", 2)
    known = signed(issuer)
    for _ in range(4):
        await known.identify(call(issuer.clients_token()))
    assert len(known._known) == 2


@pytest.mark.parametrize("listener", [signed, asking])
async def test_while_the_provider_is_away_known_callers_go_on_and_others_are_told(
    tmp_path: Path, listener, monkeypatch
):
    with IdentityProvider(tmp_path / "provider") as issuer:
        known = listener(issuer)
        before, later = issuer.clients_token(), issuer.users_token()
        await known.identify(call(before))
        issuer.stop()
        asked = Provider(monkeypatch)
        assert await known.identify(call(before)) == SERVICE
        assert asked.questions == []
        fresh = listener(issuer)
        for _ in range(2):
            code, message = await refusal(fresh, later)
            assert code is Code.UNAVAILABLE
            assert f"the identity provider {issuer.issuer}: it cannot be reached" in message
        issuer.start()
        monkeypatch.setattr(provider, "PAUSE_SECONDS", 0.0)
        assert await fresh.identify(call(issuer.clients_token())) == SERVICE


async def test_a_provider_that_calls_itself_something_else_is_not_believed(issuer):
    code, message = await refusal(signed(issuer, issuer=f"{issuer.issuer}/"), issuer.clients_token())
    assert code is Code.UNAVAILABLE
    assert f"it calls itself {issuer.issuer}, and `issuer` must say the same" in message


async def test_a_provider_is_not_taken_for_failed_because_too_many_wait_to_ask_it(issuer, monkeypatch):
    monkeypatch.setattr(provider, "REQUESTS_MAX", 1)
    known, token = asking(issuer), issuer.clients_token()
    async with known._provider._questions:
        monkeypatch.setattr(provider, "ANSWER_SECONDS_MAX", 0.01)
        code, message = await refusal(known, "one of a flood")
    monkeypatch.undo()
    assert await known.identify(call(token)) == SERVICE
    assert code is Code.UNAVAILABLE and "too many" in message
