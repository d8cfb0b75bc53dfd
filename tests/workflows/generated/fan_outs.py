"""Random workflows that store calls, create tasks and take a semaphore, as bodies for `tests/workflows/branches`.

Each piece of work sleeps for another power of two, so no two end together and the order of the log is determined.
"""

import random
import textwrap

START = """\
log, times, slots = [], {times}, asyncio.Semaphore({slots})
async def work(n, fails=False):
    log.append(f"start {{n}}")
    await asyncio.sleep(n)
    log.append(f"end {{n}}")
    if fails:
        raise KeyError(n)
    return n
async def bounded(call):
    async with slots:
        return await call
"""
CALLS = [
    "work(times.pop())",
    "work(times.pop(), True)",
    "bounded(work(times.pop()))",
    "bounded(work(times.pop(), True))",
]
MAKERS = [
    "{name} = [{0}, {1}]",
    "{name} = [{0} for _ in range(2)]",
    "{name} = []\nfor n in range(2):\n    call = {0}\n    {name}.append(call)\n    if n:\n        {name}.append({1})",
    "{name} = [{0}]\nawait work(times.pop())\n{name} += [{1}]",
]
AWAITS = [
    "log.append(str(await asyncio.gather(*{name}, return_exceptions=True)))",
    "log.append(str(await asyncio.gather({0}, *{name}[::-1], return_exceptions=True)))",
    "for each in {name}:\n    try:\n        log.append(await each)\n    except KeyError as error:\n"
    "        log.append(repr(error))",
]
BLOCKS = [
    "if times:\n{}",
    "for _ in range(1):\n{}",
    "async def part():\n{}\nawait part()",
    "try:\n{}\nfinally:\n    log.append(0)",
]


def body(seed, slots):
    chance = random.Random(seed)

    def call():
        return chance.choice(["{}", "asyncio.create_task({})"]).format(chance.choice(CALLS))

    def fan_out(name, between):
        parts = (
            chance.choice(MAKERS).format(call(), call(), name=name),
            between,
            chance.choice(AWAITS).format(call(), name=name),
        )
        return chance.choice(BLOCKS).format(textwrap.indent("\n".join(parts), "    "))

    start = START.format(times=chance.sample([2**n for n in range(12)], 12), slots=slots)
    inner = fan_out("inner", chance.choice(["log.append(1)", "await bounded(work(times.pop()))"]))
    return f"{start}{fan_out('outer', inner)}\nreturn log"
