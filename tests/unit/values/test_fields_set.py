"""A model arrives with all its fields set, and any code that relies on the difference gets a warning."""

import copy
import pickle

import pydantic
import pytest

from konik.sdk import from_value, to_value


class Patch(pydantic.BaseModel):
    id: int
    name: str | None = None
    email: str | None = None


class Order(pydantic.BaseModel):
    patches: list[Patch]


def arrived(value):
    return from_value(to_value(value, type(value)), type(value))


USES = {
    "dump": lambda patch: patch.model_dump(exclude_unset=True),
    "json": lambda patch: patch.model_dump_json(exclude_unset=True),
    "adapter": lambda patch: pydantic.TypeAdapter(list[Patch]).dump_python([patch], exclude_unset=True),
    "nested": lambda patch: Order(patches=[patch]).model_dump(exclude_unset=True),
    "copy": lambda patch: copy.deepcopy(patch).model_copy(update={"id": 2}).model_dump(exclude_unset=True),
    "membership": lambda patch: "email" in patch.model_fields_set,
    "iteration": lambda patch: list(patch.model_fields_set),
    "include": lambda patch: patch.model_dump(include=patch.model_fields_set),
}


@pytest.mark.parametrize("use", USES)
def test_asking_which_fields_were_set_causes_a_warning(use):
    (patch,) = arrived(Order(patches=[Patch(id=1, name="Ada")])).patches
    with pytest.warns(UserWarning, match="arrives with all its fields set") as caught:
        USES[use](patch)
    assert {each.filename for each in caught} == {__file__}


@pytest.mark.filterwarnings("error")
def test_other_uses_cause_none():
    patch = arrived(arrived(Patch(id=1)))
    patch.name = "Ada"
    assert pickle.loads(pickle.dumps(patch)) == patch.model_copy(update={"email": None}) == Patch(id=1, name="Ada")
    assert patch.model_dump(exclude_none=True) == {"id": 1, "name": "Ada"}
    assert arrived(Order(patches=[])).model_dump(exclude_unset=True) == {"patches": []}
