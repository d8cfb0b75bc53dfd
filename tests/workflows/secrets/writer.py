"""Writes a workflow that gets a secret, passes it through a chain of computations, and ends in some way.

In a template, `IN` is a string with the secret, `OUT` receives another one, and `_N` makes a name unique.
"""

import random
import textwrap
from typing import NamedTuple

SOURCES = {
    "input": "OUT = pin",
    "field": "OUT = login.password",
    "method": "OUT = login.reveal()",
    "struct": "OUT = card.number",
    "pydantic": "OUT = unwrap(settings)",
    "result": "OUT = issue()",
    "field of a result": "OUT = issue_login().password",
    "event": "OUT = told.wait('key')",
    "interrupt": "wait_until(lambda: heard != '')\nOUT = heard",
    "form": "OUT = ask(Signup, group='staff').pin",
    "form with Var": "OUT = ask.answer(Signup, group='staff').value.tan",
    "form with SecretStr": "OUT = unwrap(ask(Settings, group='staff'))",
    "child": "OUT = issues()",
    "struct of a child": "OUT = issues_card().number",
    "masked content": "try: refuse()\nexcept Refusal as e: OUT = e.content",
    "masked content under its base class": "try: refuse()\nexcept Failure as e: OUT = str(e)",
    "error of a child": "try: crashes_on_its_own()\nexcept ValueError as e: OUT = str(e)",
    "error of a grandchild": "try: delegates()\nexcept ValueError as e: OUT = str(e)",
}

LINKS = {
    "format": "OUT = f'<{IN}>'",
    "match": "match [IN]:\n    case [OUT]: pass",
    "item of a tuple": "a_N = ('', IN)\nb_N = a_N\nOUT = b_N[1]",
    "unpacked tuple": "a_N, (b_N, OUT) = '', ('', IN)",
    "unpacking with a star": "*a_N, OUT = '', '', IN",
    "tuple with a star": "OUT = (*[], IN, '')[0]",
    "loop over tuples": "for a_N in (('', ''), (IN, '')): OUT = a_N[0]",
    "list in a tuple": "a_N = ([], '')\na_N[0].append(IN)\nOUT = a_N[0][0]",
    "swapped tuple": "a_N = ('', IN)\na_N = (a_N[1], a_N[0])\nOUT = a_N[0]",
    "alias": "a_N = []\nb_N = a_N\nb_N.append(IN)\nOUT = a_N[0]",
    "stored list": "a_N = []\nb_N = []\nb_N.append(a_N)\nb_N[0].append(IN)\nOUT = a_N[0]",
    "list stored by an alias": "a_N = []\nb_N = {}\nc_N = b_N\nc_N['k'] = a_N\nb_N['k'].append(IN)\nOUT = a_N[0]",
    "loop over lists": "a_N = []\nb_N = []\nb_N.append(a_N)\nfor c_N in b_N: c_N.append(IN)\nOUT = a_N[0]",
    "helper": "a_N = []\nkeep(a_N, IN)\nOUT = a_N[0]",
    "helper with +=": "a_N = []\nextend(a_N, [IN])\nOUT = a_N[0]",
    "nested helper": "a_N = []\nb_N = []\nb_N.append(a_N)\nkeep_inside(b_N, IN)\nOUT = a_N[0]",
    "method that stores": "a_N = Box()\na_N.put(IN)\nOUT = a_N.items[0]",
    "method that gives": "a_N = []\nBox(IN).copy_to(a_N)\nOUT = a_N[0]",
    "method named add": "a_N = Box()\na_N.add(IN)\nOUT = a_N.text",
    "method named get": "a_N = []\nBox(IN).get(a_N)\nOUT = a_N[0]",
    "property": "a_N = []\nBox(IN, a_N).filed\nOUT = a_N[0]",
    "callback": "a_N = []\nlist(map(lambda x: a_N.append(x), [IN]))\nOUT = a_N[0]",
    "closure": "a_N = []\ndef f_N(x):\n    pause()\n    a_N.append(x)\nf_N(IN)\nOUT = a_N[0]",
    "missing key": "a_N = defaultdict(int)\na_N[IN]\nOUT = list(a_N)[0]",
    "key": "a_N = {}\na_N.setdefault(IN, []).append(1)\nOUT = list(a_N)[0]",
    "unpacking around a step": "a_N = {}\na_N[echo('k')], b_N = IN, 1\nOUT = a_N['k']",
    "generator with a step": "a_N = []\ntry: a_N.extend(x + echo('') for x in [IN])\nfinally: OUT = a_N[0]",
    "late pattern": "OUT = ''\nmatch [IN, 1]:\n    case [OUT, 1]: pass",
    "deque": "a_N = deque(maxlen=1)\nb_N = a_N\nb_N.appendleft(IN)\npause()\nOUT = a_N.popleft()",
    "deque from the left": "a_N = deque()\na_N.extendleft([IN])\nOUT = a_N[0]",
    "unpacked keywords": "a_N = {'text': IN}\nOUT = Box(**a_N).text",
    "unexpected keyword": "try: Box(**{IN: 1})\nexcept TypeError as e: OUT = str(e)",
    "table of tasks": "OUT = {True: echo, False: complaint}[bool(public)](IN)",
    "table of helpers": "a_N = []\n{True: keep, False: extend}[bool(public)](a_N, IN)\nOUT = a_N[0]",
    "key of a table": "try: {'': echo}[IN]('')\nexcept KeyError as e: OUT = str(e)",
    "key of a zone": "try: ZoneInfo(IN)\nexcept KeyError as e: OUT = str(e)",
    "attribute": "try:\n    pause()\n    raise Rejected(detail=IN)\nexcept Rejected as e: OUT = e.detail",
    "attribute from a task": "try: reject(IN)\nexcept Rejected as e: OUT = e.detail",
    "attribute from a child": "try: rejects(IN)\nexcept Rejected as e: OUT = e.detail",
    "unmasked field": "a_N = Login(IN, '')\nOUT = a_N.user",
    "caught": "try: int(IN)\nexcept ValueError as e: OUT = str(e)",
    "caught key": "try: {}[IN]\nexcept KeyError as e: OUT = e.args[0]",
    "caught in a helper": "OUT = complaint(IN)",
    "caught after a step": "try:\n    pause()\n    int(IN)\nexcept ValueError as e: OUT = repr(e)",
    "raised again": (
        "try: int(IN)\nexcept ValueError:\n    pause()\n    try: raise\n    except ValueError as e: OUT = str(e)"
    ),
    "through finally": "try:\n    try: int(IN)\n    finally: pause()\nexcept ValueError as e: OUT = str(e)",
    "cause": (
        "try:\n    try: crash(IN)\n    except ValueError as e: raise KeyError('other') from e\n"
        "except KeyError as e: OUT = str(e.__cause__)"
    ),
    "condition": "try: wait_until(lambda: int(IN) > 0)\nexcept ValueError as e: OUT = str(e)",
    "message": "try:\n    pause()\n    raise Declined(IN)\nexcept Declined as e: OUT = e.message",
    "task": "OUT = echo(IN)",
    "field of a task's result": "OUT = boxed(IN).text",
    "unmasked field of a task's result": "OUT = misfile(IN).user",
    "checkpoint": "OUT = resume(IN)",
    "error of a task": "try: crash(IN)\nexcept ValueError as e: OUT = str(e)",
    "content": "try: decline(IN)\nexcept Declined as e: OUT = e.content",
    "message of a task": "try: decline_by_name(IN)\nexcept TaskException as e: OUT = e.message",
    "child": "OUT = echoes(IN)",
    "field of a child's result": "OUT = relays(Login('ada', IN)).password",
    "assigned field": "a_N = Login('ada', '')\na_N.password = IN\nOUT = a_N.password",
    "replaced field": "OUT = replace(login, user=IN).user",
    "record in a list": "a_N = []\na_N.append(Login('ada', IN))\nOUT = [x.password for x in a_N][0]",
    "text of a record": "OUT = str(Login('ada', IN))",
    "pattern of a record": "match Login('ada', IN):\n    case Login(password=OUT): pass",
    "guarded child": "OUT = guards(IN)",
    "error of a child": "try: crashes(IN)\nexcept ValueError as e: OUT = str(e)",
    "error of a guarded child": "try: crashes_guarded(IN)\nexcept ValueError as e: OUT = str(e)",
    "group": "OUT = [echo(x) for x in parallel([IN])][0]",
    "first": "OUT = first(lambda: echo(IN), lambda: never.wait('key'))",
    "error of a branch": (
        "try:\n    with parallel():\n        int(IN)\n        pause()\nexcept ValueError as e: OUT = str(e)"
    ),
    "gathered argument": "async def f_N(x):\n    return x\nOUT = (await asyncio.gather(f_N(IN + '')))[0]",
    "gathered item": "async def f_N(x):\n    return x\nOUT, = await asyncio.gather(*(f_N(x + '') for x in [IN] if x))",
    "asyncio task": "async def f_N(x):\n    pause()\n    return x\na_N = asyncio.create_task(f_N(IN))\nOUT = await a_N",
    "gather": "async def f_N():\n    int(IN)\nOUT = str((await asyncio.gather(f_N(), return_exceptions=True))[0])",
    "error of a handler": "given = IN\ntry: never.wait('poke me')\nexcept ValueError as e: OUT = str(e)",
}

ENDINGS = {
    "log": "logging.warning('got %s', IN)",
    "raise": "raise ValueError(IN)",
    "raise with an attribute": "error = Rejected(detail=IN)\npause()\nraise error",
    "rejecting task": "reject(IN)",
    "assert": "assert not IN, IN",
    "business error": "raise Declined(IN)",
    "masked content": "refuse()",
    "masked checkpoints": "log_in()",
    "failed task": "crash(IN)",
    "declining task": "decline(IN)",
    "retrying task": "keep_crashing(IN)",
    "failed child": "crashes(IN)",
    "spawn": "spawn(crashes, IN)",
    "failed branch": "for x in parallel([IN]): crash(x)",
    "compensation": "undo(echo, IN)\nundo(crash, IN)\nraise KeyError",
    "key of a wait": "never.wait(IN)",
    "condition": "wait_until(lambda: int(IN) > 0)",
    "key of a limit": "with lock(IN, share=IN): never.wait('key')",
    "limit of a task": "keep_crashing.options(limit=lock(IN, share=IN), queue=IN)('')",
    "masked event": "hidden.throw(IN)",
    "masked result": "return IN",
    "record that is published": "announced.throw(Login('ada', IN))",
    "record that is sent": "registered.send('key', Login('ada', IN))",
    "record for a child": "greets(Login('ada', IN))",
    "record in a form": "ask(Signup, group='board', show=Login('ada', IN), initial=Signup('ada', IN, IN))",
    "reply": "given = IN\nnever.wait('ask me')",
    "handler": "given = IN\nnever.wait('poke me')",
}

SHOWING = {
    "result": "return SHOWN",
    "published event": "published.throw(SHOWN)",
    "stage": "stage(SHOWN)",
    "title": "ask(Signup, group='board', title=SHOWN)",
    "notes": "ask(Signup, group='board', notes=f'for {SHOWN}')",
    "user": "ask(Signup, user=SHOWN)",
    "excluded": "ask(Signup, group='board', exclude=[SHOWN])",
    "shown field": "ask(Signup, group='board', show=Login(SHOWN, ''))",
    "shown item": "ask(Signup, group='board', show=(pin, str(SHOWN)))",
    "initial field": "ask(Signup, group='board', initial=Signup(SHOWN))",
    "field for a child": "greets(Login(SHOWN, ''))",
    "plain reply": "given = SHOWN\nnever.wait('inquire')",
}
"""The endings that put a value where readers see it. `SHOWN` is `IN`, or `reveal(IN)` if the story reveals it."""

_WORKFLOW = """
import asyncio, logging
from collections import defaultdict, deque
from dataclasses import replace
from zoneinfo import ZoneInfo
from konik.sdk import Limit, ask, first, interrupt, parallel, reveal, spawn, stage, undo, wait_until
from tests.workflows.secrets.library import *

lock = Limit("lock", concurrent=1)

@task
def arrived(text: str) -> None: ...

@workflow
async def flow(public: str, pin: Secret, login: Login, card: Card, settings: Settings) -> {returns}:
    heard = given = ""
    shown = public.upper()
{handlers}
{body}
"""

_HANDLERS = {
    "heard": "@interrupt(whispered)\ndef on_whispered(text):\n    nonlocal heard\n    heard = text",
    "poke me": "@interrupt(poked)\ndef on_poked(text):\n    int(given)",
    "ask me": "@interrupt(asked)\ndef on_asked(text):\n    return given if text else str(int(given))",
    "inquire": "@interrupt(inquired)\ndef on_inquired(text):\n    return given",
}


class Story(NamedTuple):
    source: str
    links: tuple[str, ...]
    ending: str
    reveals: bool = False

    @classmethod
    def drawn(cls, seed: int) -> "Story":
        draw = random.Random(seed)
        links = draw.choices(list(LINKS), k=draw.randint(1, 4))
        return cls(draw.choice(list(SOURCES)), tuple(links), draw.choice([*ENDINGS, *SHOWING]))

    def text(self) -> str:
        templates = [
            SOURCES[self.source],
            *(LINKS[each] for each in self.links),
            "arrived(IN)\n" + (ENDINGS | SHOWING)[self.ending].replace("SHOWN", "reveal(IN)" if self.reveals else "IN"),
        ]
        body = "\n".join(
            each.replace("IN", f"v{n - 1}").replace("OUT", f"v{n}").replace("_N", f"_{n}")
            for n, each in enumerate(templates)
        )
        handlers = "\n".join(handler for needed, handler in _HANDLERS.items() if needed in body)
        handlers, body = (textwrap.indent(each, "    ") for each in (handlers, body))
        return _WORKFLOW.format(handlers=handlers, body=body, returns="str" if self.ending == "result" else "Secret")
