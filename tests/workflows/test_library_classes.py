"""Classes and objects that come from a library. Refusals name the user's line and the user's words."""

import pytest

from konik.sdk.compiler.translation import libraries
from tests.workflows.values import assert_refused, assert_same, flow_of

CHOICES = """
import dataclasses
from django.db import models
from django.utils.translation import gettext_lazy

class Plan(models.TextChoices):
    FREE = "free"
    PRO = "pro", "Pro plan"

class Level(models.IntegerChoices):
    LOW = 1
    HIGH = 2, "Very high"

class Translated(models.TextChoices):
    YES = "yes", gettext_lazy("Yes")

@dataclasses.dataclass
class Account:
    plan: Plan
    level: Level

@task
def upgraded(account: Account) -> Account:
    return Account(Plan.PRO, account.level)
"""

USES = """\
account = upgraded(Account(plan, Level(n)))
compared = [plan == Plan.PRO, plan is account.plan, plan == "free", account.level > 1, plan in Plan.values]
texts = [str(plan), f"{plan:>5} {account.level}", plan.value, plan.name, plan.label, account.level.label]
return repr([compared, texts, account, account.level + 1, [each.label for each in Plan], Plan.PRO.label])
"""


@pytest.mark.slow
def test_the_choices_of_django_are_enums():
    flow = flow_of(CHOICES, "plan: Plan, n: int", USES)
    plan = flow.function.__globals__["Plan"]
    assert "'Pro plan', 'Very high'" in assert_same(flow, [(plan.PRO, 2), (plan.FREE, 1)])[0]


@pytest.mark.slow
def test_only_the_label_of_a_translated_choice_is_refused():
    flow = flow_of(CHOICES, "", "return Translated('yes' * (pause() is None)).value")
    assert assert_same(flow, [()]) == ["yes"]
    assert_refused(flow_of(CHOICES, "x: Translated", "return x.label"), "x.label", "Read it in a @task")


def test_a_property_of_an_enum_can_be_an_enum_property():
    prelude = "import enum\nclass Size(enum.Enum):\n  S = 1\n  @enum.property\n  def twice(self): return self.value * 2"
    assert assert_same(flow_of(prelude, "n: int", "return str(Size(n).twice)"), [(1,)]) == ["2"]


LIBRARY = """
import dataclasses

@dataclasses.dataclass
class Printed:
    n: int

    def __repr__(self):
        return type(self).__qualname__

@dataclasses.dataclass
class Sized:
    n: int

    def size(self):
        return self.measure()

    def measure(self):
        return hash(self.n)
"""


@pytest.mark.parametrize(
    ("parameters", "body", "marked"),
    [("x: Printed", "return 'a'", "Printed"), ("x: Sized", "return x.size()", "x.size")],
)
def test_a_refusal_inside_a_library_names_the_users_line(parameters, body, marked, tmp_path, monkeypatch):
    name = f"vendor_{marked.replace('.', '_')}"
    (tmp_path / f"{name}.py").write_text(LIBRARY)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(libraries, "FOLDERS", (str(tmp_path),))
    assert_refused(flow_of(f"from {name} import *", parameters, body), marked, f"of the library {name}")


def test_an_object_of_a_private_class_is_named_as_the_source_spells_it():
    flow = flow_of("import calendar", "n: int", "return calendar.month_name[n]")
    assert_refused(flow, "calendar.month_name", "a run cannot store calendar.month_name. Copy")
