"""Everyday expressions and statements, for the tests and the recordings of the evaluator."""

NOON = "datetime.datetime(2026, 3, 1, 12, tzinfo=datetime.UTC)"


EVERYDAY = f"""
sum(x * 2 for x in range(10) if x % 3)
sum([0.5, 1, 0.25], 2), sum([[1], [2]], []), sum([decimal.Decimal('1.10'), 2])
min([], default=5), max('abc', 'abd', key=lambda s: s[-1]), min(Version(1, 2), Version(1, 1))
sorted([Item('b', 1), Item('a', 1), Item('c', 0)], key=lambda i: (-i.count, i.name))
sorted([('b', {{}}), ('a', {{1: 2}})]), sorted([Level.HIGH, 1, 0.5], reverse=True), sorted('aBAb', key=lambda c: 0)
sorted([Version(1, 0), Version(0, 1), Version(0, 0), Version(2, 0), Version(0, 5)], reverse=True)
dict(zip('abc', range(3))), list(enumerate('ab', start=1)), list(map(lambda x, y: x + y, 'ab', 'cde'))
round(2.5), round(2.675, 2), round(1250, -2), round(decimal.Decimal('2.665'), 2), divmod(-7, 2), divmod(7.5, -2)
1.05**12, 2**0.5, 2**-2, 1.5**2.5, (-8.0)**3, 10.0**-5, 1.001**365, pow(3, 200, 7), math.log(8, 2), math.exp(1)
math.floor(-0.5), math.ceil(decimal.Decimal('1.1')), math.sqrt(2), math.isclose(0.1 + 0.2, 0.3), math.log10(1000)
-0.0, 0.0 == -0.0, float('nan') == float('nan'), float('inf') - float('inf'), 1e308 * 10, max(float('nan'), 1)
decimal.Decimal('19.995').quantize(decimal.Decimal('0.01'), rounding='ROUND_HALF_UP'), decimal.Decimal(1) / 3
f"{{1234.5:,.2f}} {{'x':^7}} {{255:#06x}} {{0.256:.1%}} {{decimal.Decimal('1234.5'):>12,.2f}} {{[1, 'a']}} {{'é'!a}}"
'%s: %3d at %.2f (%r)' % ('x', 2, 0.5, 'y'), '%(a)s' % {{'a': 1}}, '{{0.name:>{{w}}}}'.format(Item('n', 1), w=4)
'a,b'.split(','), ' a b '.split(), '-'.join(str(x) for x in (1, 2)), 'ΟΔΟΣ'.lower(), 'ß'.upper(), 'é'.encode().hex()
{{1: 'a', 1.0: 'b', True: 'c', decimal.Decimal(1): 'd', 0.5: 'e', decimal.Decimal('0.50'): 'f'}}
{{Point(1, 2): 2, (1, 2): 3, Version(1, 2): 4, frozenset({{1, 2}}): 5, frozenset({{2, 1}}): 6, None: 7}}
{{Size.S: 1, 's': 2, Level.HIGH: 3, 2: 4, Color.RED: 5, 1: 6, '\\x7fn1': 7, b'a': 8, 'a': 9, 'x' * 99: 10}}
len({{{NOON}, {NOON}.astimezone(datetime.timezone(datetime.timedelta(hours=2))), {NOON}.date()}})
{NOON} + datetime.timedelta(days=1.5), ({NOON} - {NOON}.replace(year=2024)).days, {NOON}.timestamp()
{NOON}.isoformat(), f"{{{NOON}:%a %-d %B %Y, %I:%M %p %Z}}", {NOON}.isocalendar().week
datetime.datetime.fromisoformat('2026-03-01T12:00:00.5Z'), datetime.datetime.fromtimestamp(1.7e9 + 0.25, datetime.UTC)
datetime.datetime.strptime('1 mar 2026 1:05 PM +0100', '%d %b %Y %I:%M %p %z')
datetime.datetime.strptime('2026111', '%Y%d%m')
str(uuid.UUID('{{12345678-1234-4678-9234-567812345678}}')), uuid.UUID(int=7).hex, uuid.UUID(int=7) < uuid.UUID(int=8)
repr([Color.RED, Size.S, Access.READ | Access.RUN, Access(0)]), f'{{Color.RED}} {{Size.S}} {{Mode.ON}}'
f'{{Level.HIGH:03}}'
list(Color), Color('g').name, Color['CRIMSON'], Access.READ in ~Access.RUN, list(Access(5)), Level.HIGH + 1
repr([Item('a', 1), Point(1, 2), Order(id='o', lines=[]), Tag('t'), Pair(1, 2)]), str(Order(id='o', lines=[1]))
dataclasses.replace(Version(1, 2), minor=3), dataclasses.asdict(Item('a', [Version(1, 2)])), Point(1, 2)._replace(x=0)
Order(id='o', lines=['1']).model_copy(update={{'id': 'p'}}), Order(id='o', lines=[1]).model_dump(exclude={{'id'}})
Order(id='o', lines=[1]).model_dump(mode='json'), attrs.evolve(Tag('a'), label='b'), Point(1, 2)._asdict()
json.dumps({{'b': [1, 2.5, None, True, 'é'], 'a': {{}}, 'c': 0}}, indent=2, sort_keys=True), json.dumps({{1: (2,)}})
Size.S == 's', json.dumps([Size.S, Level.HIGH])
json.loads('{{"a": [1, 2.0, "x", null]}}'), json.dumps([decimal.Decimal(1)], default=lambda v: str(v))
{{1, 2}} & {{1.0}}, {{1}} & {{1.0, 2}}, {{1}}.intersection([True, 2]), {{'a': 1}}.items() & [[2], ('a', 1)]
collections.Counter('abracadabra').most_common(2), repr(collections.Counter('abb') - collections.Counter('a'))
type(1).__name__, type(Item('a', 1)).__name__, type(ValueError()) == ValueError, type(decimal.Decimal(1)).__name__
"""

PROGRAMS = """
a = [1]
b = {'k': a}
c = Item('n', a)
b['k'].append(2)
a += [3]
c.count.pop(0)
r = a is b['k'], c.count is a, a is list(a)

r = [next(g) for gs in [[(a + b for a in s for b in '12') for s in ('ab', 'cd')]] for _ in range(4) for g in gs]

a = [[0]] * 40
a[39].append(1)
b = copy.deepcopy(a)
b[0].append(2)
c = copy.copy(a)
c[0].append(3)

r = []
for a in range(5):
    if a == 1:
        continue
    elif a == 3:
        break
    r.append(a)
else:
    r = None
while a:
    a -= 1
else:
    b = 'finished'

r = []
for a in (0, 1, 2):
    try:
        try:
            r.append(2 // a)
            if a == 2:
                break
        except KeyError:
            r.append('wrong')
        else:
            r.append('else')
        finally:
            r.append('finally')
    except (TypeError, ArithmeticError) as e:
        r.append(type(e).__name__)

for a in (1, 2):
    try:
        raise ValueError(a)
    finally:
        continue

try:
    try:
        {}['k']
    except LookupError as e:
        raise ValueError('bad', 2) from e
except ValueError as f:
    c = f
r = str(c), repr(c), c.args, repr(c.__cause__), isinstance(c.__cause__, LookupError)

a = [1]
try:
    a.extend(10 // x for x in (5, 0))
except ZeroDivisionError:
    b = [1][1]

b = []
r = any(b.append(x) or x > 1 for x in range(9))
c = [(x, y) for x in range(3) if x for y in range(x) if y != 1]
a = {k: [v for v in range(k)] for k in range(3)}

a, (b, *c), r = 1, 'xyz', [*range(2), *{'k': 1}]
a, b = b, a
del c[0]
del r

a = list(range(70))
i = enumerate(zip(a, reversed(a)))
b = next(i)
a[1] = 'changed'
c = next(i)
a.append(70)
r = list(i)[-1], next(i, 'exhausted')

a = [1]
i = iter(a)
b = list(i)
a.append(2)
r = list(i)

a = {'x': 1, 'y': 2}
b = a.items()
i = iter(a)
c = next(i)
a['z'] = 3
r = len(b)
next(i)

a = collections.defaultdict(lambda: [])
a['k'].append(1)
b = collections.defaultdict(lambda: collections.defaultdict(lambda: 0))
b['x']['y'] += 1
b['x']['z'] += 2
c = collections.Counter()
c['w'] += 1

x = [1]
x.append(x)
y = {'self': None, 'x': x}
y['self'] = y
r = repr(y), x == x, x[1][1] is x, copy.deepcopy(x)[1][0]

x, y = ValueError('same'), ValueError('same')
d = {x: 1, (y, 0): 2}
d[y] = 3
r = d[x], d[y, 0], d[y], ValueError('same') in d

a = 'x' * 500
b = [a, a + '', 'é' * 30, b'\\0' * 99, chr(0xD83D) + chr(0xDE00), 2**200, -0.0, range(2**100, 2**101, 2**99)]
c = {a: a}
r = c[b[1]] == a
"""
