"""The grammar of random expressions. For each type: its leaves, and templates that contain other expressions."""

EXPRESSIONS = {
    "int": (
        ["a", "b", "c", "0", "1", "2", "7", "-3", "line.amount", "len(xs)"],
        [
            *("({int} + {int})", "({int} - {int})", "({int} * {int})", "({int} // {int})", "({int} % {int})"),
            *(
                "({int} & {int} | 1)",
                "({int} ^ {int} << 2)",
                "(-{int})",
                "(~{int})",
                "(({int} % 5) ** 2)",
                "abs({int})",
            ),
            *("({int} if {bool} else {int})", "({int} or {int})", "({int} and {int})", "min({int}, {int})"),
            *("sum({list})", "max({list})", "max({list}, key=lambda x: -x, default=0)", "{list}[{int} % 4]"),
            *("sum(x * x for x in {list} if x % 2)", "len({str})", "{str}.count('e')", "int({str})", "round({float})"),
            *("{dict}[{str}]", "{dict}.get({str}, {int})", "sum({dict}.values())", "divmod({int}, 7)[1]"),
            *("{line}.total", "{line}.share({int})", "{size}.value", "int({decimal})", "{moment}.hour"),
            *("({moment} - {moment}).days", "math.floor({float})", "len({set})", "clamp({int}, high=9)"),
            *("next((x for x in {list} if x > 2), -1)", "xs.pop()", "FEES[{int} % 3]", "{list}.index(3)"),
            *(
                "double({int})",
                "double({int})",
                "check({int})",
                "check({int})",
                "retried({int})",
                "sum(double(x) for x in xs[:2])",
            ),
            *("STEPS[{int} % 4]({int})", "RULES[{str}]({int})", "RULES.get({str}, abs)({int})", "{queue}.popleft()"),
            *("calendar.monthrange({int}, {int} % 13)[1]", "status({int})"),
            *("check.options(retries={int} * 0)({int})", "first(lambda: never.wait(a), lambda: rested({int} % 5))"),
        ],
    ),
    "bool": (
        ["a < b", "c > 1", "xs", "text", "True", "a % 2"],
        [
            *("({int} < {int})", "({int} == {int})", "({int} <= {int} < {int})", "(not {bool})", "({bool} and {bool})"),
            *("({bool} or {bool})", "({int} in {list})", "({str} not in {dict})", "{str}.startswith('p')", "{list}"),
            *("any(x > 3 for x in {list})", "all({list})", "({decimal} >= {decimal})", "({moment} < {moment})"),
            *(
                "({line} == {line})",
                "({size} is Size.SMALL)",
                "({float} > {int})",
                "({set} <= {set})",
                "({list} < {list})",
            ),
            *("isinstance({int} or None, int)", "({dict}.get({str}) is None)", "is_even({int})", "is_even({int})"),
            *("({str} in RULES)", "({queue} == {queue})"),
            *("any(is_even(x) for x in xs[:3])", "({int} < double({int}) < {int})"),
        ],
    ),
    "str": (
        ["text", "'pen'", "'ink'", "''", "'12'", "' Ada é '", "line.item"],
        [
            *("({str} + {str})", "({str} * 2)", "{str}.upper()", "{str}.strip().title()", "{str}[1:]", "{str}[::-1]"),
            *(
                "{str}.replace('e', {str})",
                "{str}.zfill(4)",
                "({str} or {str})",
                "str({int})",
                "repr({str})",
                "{str}[0]",
            ),
            *("'-'.join(map(str, {list}))", "','.join(sorted({dict}))", "{str}.split('e')[-1]", "str({decimal})"),
            *("'%s: %03d' % ({str}, {int})", "'{{:>5}}|{{!r}}'.format({int}, {str})", "format({float}, '.2f')"),
            *("format({decimal}, ',.1f')", "{moment}.isoformat()", "{moment}.strftime('%d.%m.%Y %H')", "{size}.name"),
            *("str({line})", "str({float})", "str(UUID(int=abs({int})))[-4:]", "label({int})", "shout({str})"),
            *("str({moment}.date() - date(2026, 1, 1))", 'f"{{a:+d}}/{{text!r:>8}}"'),
        ],
    ),
    "float": (
        ["0.5", "-0.0", "2.25", "1e7"],
        [
            "({int} / 4)",
            "({float} * {int})",
            "({float} + {float})",
            "({int} / {int})",
            "round({float}, 1)",
            "float({decimal})",
        ],
    ),
    "list": (
        ["xs", "ys", "[]", "[3, 1, 2]"],
        [
            *("[{int} % 97, {int} % 97]", "({list} + {list})[:6]", "{list}[1:]", "sorted({list}, reverse=True)"),
            *("[x + 1 for x in {list} if x != a]", "[x * y % 97 for x, y in zip({list}, {list})]", "sorted({set})"),
            *("list(reversed({list}))", "list({dict}.values())", "[*{list}[:4], 5]", "list(range({int} % 4))"),
            "list({queue})",
            *("[double(x) % 97 for x in xs[:2]]", "sorted({list}, key=lambda x: (x % 2, -x))", "spread({list})"),
        ],
    ),
    "queue": (["deque(xs, 3)"], ["deque({list})", "({queue} + {queue})", "rotated({queue}, {int})"]),
    "set": (["{1, 2}", "set(xs)"], ["set({list})", "({set} | {set})", "({set} - {set})", "{{x % 3 for x in {list}}}"]),
    "dict": (
        ["table", "{'ink': 1}"],
        [
            "{{{str}[:3]: {int} % 97}}",
            "({dict} | {dict})",
            "{{**{dict}, 'ink': 4}}",
            "{{str(x): x for x in {list}[:3]}}",
        ],
    ),
    "line": (
        ["line", "Line('pen')"],
        [
            "Line({str}[:5], {int} % 97)",
            "replace({line}, amount={int} % 97)",
            "restock({line})",
            "Line({str}[:5], **dict(amount={int} % 97))",
            "Line(**(table | {dict}))",  # The compiler would refuse a literal with the wrong keys.
        ],
    ),
    "size": (["Size.SMALL", "Size.LARGE"], ["Size({int} % 3)", "(Size.LARGE if {bool} else Size.SMALL)"]),
    "decimal": (
        ["Decimal('1.10')", "Decimal('-2.675')"],
        [
            *("Decimal({int})", "({decimal} + {decimal})", "({decimal} * {int})", "({decimal} / 3)"),
            "({decimal}).quantize(Decimal('0.01'), rounding=ROUND_HALF_UP)",
        ],
    ),
    "moment": (
        ["datetime(2026, 2, 27, 22, tzinfo=UTC)", "datetime(2026, 3, 28, 2, 30, tzinfo=BERLIN)"],
        [
            "({moment} + timedelta(hours={int} % 999))",
            "{moment}.replace(day={int} % 31)",
            "later({moment})",
            "{moment}.astimezone(BERLIN)",
        ],
    ),
}
