"""Edits of the corpus, each a list of replacements in the source. They aim at the edges, and are no typical sample."""


def edited(source, replacements):
    for old, new in replacements:
        assert old in source, old
        source = source.replace(old, new)
    return source


def before(anchor, *lines):
    """Returns the replacement that inserts lines."""
    return anchor, "".join(f"{line}\n" for line in lines) + anchor


EDITS = {
    "order": {
        "insert a step at the end": [before('    return f"{number}', '    audit("done")')],
        "insert a step between the waits": [before("    payment = charge", "    audit(card)")],
        "insert a step at the start, result unused": [before("    hold = reserve", '    audit("start")')],
        "insert a step at the start, result used": [
            before("    hold = reserve", "    score = risk(who)"),
            before("    payment = charge", "    if score > 5:", "        raise Lost"),
        ],
        "insert a second email before the first": [before('    email(who, "thanks")', '    email("sales", who)')],
        "remove the last step": [('    email(who, "enjoy")\n', "")],
        "remove an early step": [('    email(who, "thanks")\n', "")],
        "change the text of a late step": [('"enjoy")', '"please rate us")')],
        "change the text of an early step": [('"thanks")', '"thank you")')],
        "change a constant": [("SHIPPING = 500", "SHIPPING = 700")],
        "fix a pure helper": [("sum(prices) + SHIPPING", "sum(prices) * 9 // 10 + SHIPPING")],
        "keep a name, change its unit": [
            ("total = price(prices)", "total = Decimal(price(prices)) / 100"),
            ("charge(card, total)", "charge(card, int(total * 100))"),
        ],
        "rename a variable": [("total = ", "amount = "), ("card, total)", "card, amount)")],
        "add a computed variable": [
            before("    hold = reserve", "    is_large = total > 3000"),
            before("    number = ship", "    if is_large:", '        audit("insure")'),
        ],
        "add a parameter with a default": [
            ("prices: list[int]) -> str", "prices: list[int], gift: bool = False) -> str"),
            ('f"{number} {parcel}"', 'f"{number} {gift}"'),
        ],
        "add an early branch that is not taken": [
            before("    hold = reserve", "    if total > 100_000:", '        audit("large")')
        ],
        "wrap the wait in try": [
            (
                "    card = paid.wait(who, timeout=timedelta(days=3))\n",
                "    try:\n"
                "        card = paid.wait(who, timeout=timedelta(days=3))\n"
                "    except TimeoutError:\n"
                '        email(who, "expired")\n'
                "        raise\n",
            )
        ],
        "wrap the wait in a retry loop": [
            (
                "    card = paid.wait(who, timeout=timedelta(days=3))\n",
                "    for attempt in range(2):\n"
                "        try:\n"
                "            card = paid.wait(who, timeout=timedelta(days=3))\n"
                "            break\n"
                "        except TimeoutError:\n"
                '            email(who, "reminder")\n'
                "    else:\n"
                "        raise Lost\n",
            )
        ],
        "wrap the wait in a time limit": [
            (
                "    if not delivered.wait(who):\n        raise Lost",
                "    with timeout(timedelta(days=14)):\n        if not delivered.wait(who):\n            raise Lost",
            )
        ],
        "lengthen a timeout": [("days=3", "days=4")],
        "extract a helper with steps": [
            before(
                '@workflow(name="flow")',
                "def pay(who: str, cents: int) -> str:",
                "    card = paid.wait(who, timeout=timedelta(days=3))",
                "    return charge(card, cents)",
            ),
            (
                "    card = paid.wait(who, timeout=timedelta(days=3))\n    payment = charge(card, total)",
                "    payment = pay(who, total)",
            ),
        ],
        "add a field with a default": [("    weight: int\n", "    weight: int\n    fragile: bool = False\n")],
        "add a field without a default": [
            ("    weight: int\n", "    weight: int\n    value: int\n"),
            ("len(prices))", "len(prices), total)"),
        ],
        "rename a class": [("class Parcel", "class Package"), ("= Parcel(", "= Package(")],
        "add a forgotten undo": [before("    if not delivered", "    undo(audit, number)")],
        "replace an undo's task": [("undo(release, hold)", "undo(unreserve, hold)")],
        "fix an undo's arguments": [('undo(refund, payment, "lost")', 'undo(refund, payment, f"lost by {who}")')],
        "remove a step and its undo": [("    hold = reserve(who)\n    undo(release, hold)\n", "    hold = who\n")],
        "swap two early steps": [
            ('    email(who, "thanks")\n', ""),
            before("    hold = reserve", '    email(who, "thanks")'),
        ],
        "add logging and retries": [
            before("    card = paid", '    logging.info("waiting for %s", who)'),
            ("reserve(who)", "reserve.options(retries=9)(who)"),
        ],
    },
    "billing": {
        "more rounds": [("range(3)", "range(4)")],
        "add a step to the loop body": [before("            earned += fee", '            email(who, "receipt")')],
        "fix an accumulator": [("earned += fee", "earned += fee - 30")],
        "add a counter of misses": [
            ("    earned = 0\n", "    earned = 0\n    missed = 0\n"),
            before('            email(who, "overdue")', "            missed += 1"),
            ("return earned", "return earned - missed"),
        ],
        "for becomes while": [
            ("    for month in range(3):\n", "    month = 0\n    while month < 3:\n"),
            before("    return earned", "        month += 1"),
        ],
        "shorten the sleep": [("days=30", "days=28")],
    },
    "onboard": {
        "helper: rename a local": [
            ("url = uploaded", "link = uploaded"),
            ("verify(url)", "verify(link)"),
            ("Document(kind, url)", "Document(kind, link)"),
            ("tries", "rounds"),
        ],
        "helper: give up after three tries": [
            before('@workflow(name="flow")', "        if tries == 3:", "            raise Lost")
        ],
        "call the helper once more at the end": [
            before('    audit(f"{ticket}', '    documents.append(collect(who, "photo"))')
        ],
        "call the helper once more in the middle": [
            before('    documents.append(collect(who, "payslip"))', '    documents.append(collect(who, "photo"))')
        ],
        "two calls become a loop": [
            (
                '    documents = [collect(who, "passport")]\n    documents.append(collect(who, "payslip"))',
                '    documents = [collect(who, kind) for kind in ("passport", "payslip")]',
            )
        ],
        "renumber an enum": [("    FULL = 2", "    PLUS = 2\n    FULL = 3")],
    },
    "expense": {
        "change a threshold": [("cents > budget", "cents > budget * 20")],
        "add a second approval": [
            before(
                "    with timeout", '    if not ask(Approval, group="finance").approved:', '        return "refused"'
            )
        ],
        "edit the code after first()": [
            ('        return "cancelled"\n', '        return "cancelled"\n    audit(answer)\n')
        ],
        "add a branch to first()": [before("        )\n", "            lambda: paid.wait(who),")],
        "lengthen a time limit": [("days=10", "days=20")],
    },
    "trip": {
        "edit the body of a parallel loop": [('f"{hotel} confirmed"', 'f"{hotel} is confirmed"')],
        "edit the code after a child": [('f"{miles} miles"', 'f"{miles * 1.6} km"')],
    },
    "cart": {
        "edit the code after the condition": [("addresses[-1])", "addresses[-1].upper())")],
        "fix an interrupt handler": [("addresses.append(to)", "addresses.append(to.strip())")],
        "change the condition": [(">= 2", ">= 1")],
    },
    "meter": {
        "edit the result of an endless run": [("return rounds", "return rounds * 10")],
        "rename a variable of an endless run": [("rounds", "turns")],
    },
}
