"""Tokens that nobody should believe: none makes a caller somebody, and each is answered with UNAUTHENTICATED."""

import hmac
import json
from base64 import urlsafe_b64encode
from collections.abc import Callable
from functools import partial
from hashlib import sha256
from pathlib import Path
from random import Random
from time import time
from typing import Any

import httpx2
import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1
from cryptography.hazmat.primitives.asymmetric.ec import generate_private_key as new_curve_key
from cryptography.hazmat.primitives.asymmetric.rsa import generate_private_key
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from konik.cluster.config import OAuth
from konik.server.auth import provider
from konik.server.auth.tokens import Tokens
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.security.identity import CallerIdentity
from tests.security.provider import call_with

pytestmark = pytest.mark.asyncio

BILLING = CallerIdentity("billing", is_service=True).pack()
ISSUER, AUDIENCE = "https://id.example.org", "konik"
RSA, CURVE, STRANGERS = generate_private_key(65537, 2048), new_curve_key(SECP256R1()), new_curve_key(SECP256R1())
PUBLIC = {"rsa": RSA.public_key(), "curve": CURVE.public_key()}
SHARED = b"a secret that the provider should never have published"

DOCUMENTS: dict[str, dict[str, Any]] = {
    f"{ISSUER}{provider.DISCOVERY}": {"issuer": ISSUER, "jwks_uri": f"{ISSUER}/keys"},
    f"{ISSUER}/keys": {
        "keys": [
            jwt.algorithms.RSAAlgorithm.to_jwk(PUBLIC["rsa"], as_dict=True) | {"kid": "rsa"},
            jwt.algorithms.ECAlgorithm.to_jwk(PUBLIC["curve"], as_dict=True) | {"kid": "curve"},
            jwt.algorithms.HMACAlgorithm.to_jwk(SHARED, as_dict=True) | {"kid": "shared"},
        ]
    },
}
"""What the provider answers."""

Sign = Callable[[bytes], bytes]


def by_curve(signed: bytes, key: Any = CURVE) -> bytes:
    signature: bytes = jwt.get_algorithm_by_name("ES256").sign(signed, key)
    return signature


def by_secret(signed: bytes, secret: bytes) -> bytes:
    return hmac.new(secret, signed, sha256).digest()


def as_pem(key: str) -> bytes:
    return PUBLIC[key].public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)


def part(content: object) -> bytes:
    raw = content if isinstance(content, bytes) else json.dumps(content).encode()
    return urlsafe_b64encode(raw).rstrip(b"=")


HEADER = {"alg": "ES256", "kid": "curve", "typ": "JWT"}


def claims(**changes: Any) -> dict[str, Any]:
    """Good ones, with these changes; None takes one away."""
    good = {"iss": ISSUER, "aud": AUDIENCE, "exp": int(time()) + 600, "client_id": "billing"}
    return {name: value for name, value in (good | changes).items() if value is not None}


def token(header: object = HEADER, payload: object = None, sign: Sign = by_curve) -> str:
    """Made by hand, since a library would refuse to make most of these."""
    signed = part(header) + b"." + part(claims() if payload is None else payload)
    return (signed + b"." + part(sign(signed))).decode()


def raw_claims(text: str) -> bytes:
    """Good claims as JSON, and this behind them."""
    return json.dumps(claims()).encode()[:-1] + b"," + text.encode() + b"}"


DEEP = b'{"a":' * 5_000 + b"1" + b"}" * 5_000

FORGED: dict[str, Callable[[], str]] = {
    "without a signature": lambda: token(HEADER | {"alg": "none"}, sign=lambda signed: b""),
    "without one, in other letters": lambda: token(HEADER | {"alg": "nOnE"}, sign=lambda signed: b""),
    "with an empty signature": lambda: token(sign=lambda signed: b""),
    "with zeros as its signature": lambda: token(sign=lambda signed: bytes(64)),
    "signed by a stranger": lambda: token(sign=partial(by_curve, key=STRANGERS)),
    "signed with the public key as a secret": lambda: token(
        {"alg": "HS256", "kid": "rsa"}, sign=partial(by_secret, secret=as_pem("rsa"))
    ),
    "signed with a secret that the provider has published": lambda: token(
        {"alg": "HS256", "kid": "shared"}, sign=partial(by_secret, secret=SHARED)
    ),
    "signed with that secret, which calls itself a curve": lambda: token(
        HEADER | {"kid": "shared"}, sign=partial(by_secret, secret=SHARED)
    ),
    "with another key of the provider": lambda: token(HEADER | {"kid": "rsa"}),
    "with a key that the provider does not have": lambda: token(HEADER | {"kid": "other"}),
    "without a key among several": lambda: token({"alg": "ES256"}),
    "with a number for a key": lambda: token(HEADER | {"kid": 7}),
    "with a path for a key": lambda: token(HEADER | {"kid": "../../../../dev/null"}),
    "with its own key in it": lambda: token(
        {"alg": "ES256", "jwk": jwt.algorithms.ECAlgorithm.to_jwk(STRANGERS.public_key(), as_dict=True)},
        sign=partial(by_curve, key=STRANGERS),
    ),
    "with an address for its key": lambda: token(
        HEADER | {"kid": "other", "jku": "https://evil.example.org/keys"}, sign=partial(by_curve, key=STRANGERS)
    ),
    "with an extension that must be understood": lambda: token(HEADER | {"crit": ["bound"], "bound": "to another"}),
    "without its content": lambda: token(HEADER | {"b64": False, "crit": ["b64"]}, b""),
    "without an algorithm": lambda: token({"kid": "curve"}),
    "with a list for a header": lambda: token([HEADER]),
    "with a header that is no JSON": lambda: token(b"{"),
    "with a deep header": lambda: token(DEEP),
    "with deep claims": lambda: token(payload=DEEP),
    "with a list of claims": lambda: token(payload=[claims()]),
    "that has ended": lambda: token(payload=claims(exp=int(time()) - 60)),
    "that never ends": lambda: token(payload=claims(exp=None)),
    "that ends at no number": lambda: token(payload=claims(exp=float("nan"))),
    "that ends at infinity": lambda: token(payload=claims(exp=float("inf"))),
    "that ends in words": lambda: token(payload=claims(exp="tomorrow")),
    "that has ended, said behind a good end": lambda: token(payload=raw_claims('"exp": 1')),
    "that has not begun": lambda: token(payload=claims(nbf=int(time()) + 600)),
    "for nobody": lambda: token(payload=claims(aud=None)),
    "for somebody else": lambda: token(payload=claims(aud="other")),
    "for a part of the name": lambda: token(payload=claims(aud="kon")),
    "for others": lambda: token(payload=claims(aud=["other", "konik2"])),
    "for an object": lambda: token(payload=claims(aud={"konik": True})),
    "for somebody else, said behind a good one": lambda: token(payload=raw_claims('"aud": "other"')),
    "by nobody": lambda: token(payload=claims(iss=None)),
    "by somebody else": lambda: token(payload=claims(iss="https://evil.example.org")),
    "by a part of the name": lambda: token(payload=claims(iss="https://id")),
    "of no client": lambda: token(payload=claims(client_id=None)),
    "of a number": lambda: token(payload=claims(client_id=7)),
    "of half a letter": lambda: token(payload=claims(client_id="\ud800")),
    "of two lines": lambda: token(payload=claims(client_id="billing\nadmin")),
    "of a name with a zero": lambda: token(payload=claims(client_id="admin\0")),
    "of a name without an end": lambda: token(payload=claims(client_id="x" * 5_000)),
    "of dots alone": lambda: "..",
    "of one part": lambda: "billing",
    "of five parts": lambda: token() + ".a.b",
    "of letters from everywhere": lambda: "ünï.cødé.👻",
    "of a megabyte": lambda: "a" * (1 << 20),
}


@pytest.fixture
def known(monkeypatch: pytest.MonkeyPatch) -> Tokens:
    """What a listener has, with the provider in memory."""
    answered_with(monkeypatch, DOCUMENTS)
    return Tokens(OAuth(issuer=ISSUER, audience=AUDIENCE))


def answered_with(monkeypatch: pytest.MonkeyPatch, documents: dict[str, Any]) -> None:
    async def answer(this: provider.Provider, method: str, url: str, **options: Any) -> httpx2.Response:
        return httpx2.Response(200, text=json.dumps(documents[url]))

    monkeypatch.setattr(provider.Provider, "_request", answer)


async def is_refused(known: Tokens, token: str) -> None:
    with pytest.raises(Rejection) as refused:
        await known.identify(call_with(token))
    assert refused.value.code is Code.UNAUTHENTICATED
    assert refused.value.message.isprintable(), "it travels in a header"


async def test_a_good_token_is_believed(known: Tokens) -> None:
    """So the others are refused for what is wrong with them."""
    assert await known.identify(call_with(token())) == BILLING


@pytest.mark.parametrize(("claim", "off_s"), [("exp", -10), ("nbf", 20), ("iat", 20)])
async def test_the_clock_of_the_provider_may_be_some_seconds_off(known: Tokens, claim: str, off_s: int) -> None:
    assert await known.identify(call_with(token(payload=claims(**{claim: int(time()) + off_s})))) == BILLING


async def test_a_key_that_the_provider_has_given_up_signs_nothing_after_ten_minutes(
    known: Tokens, monkeypatch: pytest.MonkeyPatch
) -> None:
    await known.identify(call_with(token()))
    answered_with(monkeypatch, DOCUMENTS | {f"{ISSUER}/keys": {"keys": DOCUMENTS[f"{ISSUER}/keys"]["keys"][:1]}})
    later = provider.monotonic() + 601
    monkeypatch.setattr(provider, "monotonic", lambda: later)
    await is_refused(known, token(payload=claims(client_id="thief")))


@pytest.mark.parametrize("kind", FORGED)
async def test_no_token_is_believed(known: Tokens, kind: str) -> None:
    await is_refused(known, FORGED[kind]())


async def test_no_letter_of_a_token_can_be_another_one(known: Tokens) -> None:
    good = token()
    for place in range(len(good)):
        other = "A" if good[place] != "A" else "B"
        await is_refused(known, good[:place] + other + good[place + 1 :])


async def test_whatever_stands_in_a_header_a_stranger_is_refused(known: Tokens) -> None:
    chance = Random(1)
    names = ("alg", "kid", "typ", "crit", "b64", "jwk", "jku", "x5c", "zip", "cty")
    values = ("ES256", "RS256", "HS256", "none", "curve", "rsa", "shared", "", None, True, False, 0, -1, 1e400, [], {})
    for _ in range(1_000):
        header = {name: chance.choice(values) for name in chance.sample(names, chance.randrange(len(names)))}
        await is_refused(known, token(header, sign=partial(by_curve, key=STRANGERS)))


@pytest.mark.parametrize(
    "said",
    [
        {},
        {"active": "true"},
        {"active": 1},
        {"active": True, "exp": None},
        {"active": True, "exp": float("nan")},
        {"active": True, "exp": True},
        {"active": True, "exp": "9999999999"},
        {"active": True, "aud": ["other"]},
        {"active": True, "aud": "kon"},
        {"active": True, "client_id": ["billing"]},
    ],
    ids=str,
)
async def test_what_the_provider_does_not_clearly_say_does_not_count(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, said: dict[str, Any]
) -> None:
    where, secret = f"{ISSUER}/introspect", tmp_path / "secret"
    secret.write_text("secret")
    discovered = DOCUMENTS[f"{ISSUER}{provider.DISCOVERY}"] | {"introspection_endpoint": where}
    documents = {f"{ISSUER}{provider.DISCOVERY}": discovered, where: claims() | {"active": True}}
    answered_with(monkeypatch, documents)
    settings = OAuth(issuer=ISSUER, audience=AUDIENCE, client_id="konik", client_secret_file=secret)
    assert await Tokens(settings).identify(call_with("opaque")) == BILLING
    documents[where] = (claims() | said) if said else {}
    await is_refused(Tokens(settings), "opaque")
