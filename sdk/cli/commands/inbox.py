"""`konik form` is an inbox on the command line. `konik answer` and `konik assign` are in `forms.py`."""

import json
from dataclasses import asdict
from enum import StrEnum
from typing import Annotated, Any, Final

import typer
from rich.console import Group, RenderableType
from rich.table import Column, Table
from rich.text import Text

from konik.api.inputs.times import parse_time
from konik.api.programs.json_schema import has_keyword
from konik.api.programs.steps.forms import folded
from konik.sdk.cli.arguments import ListsByDefault, Reason, Yes
from konik.sdk.cli.commands import answers
from konik.sdk.cli.commands.forms import Fields, parsed_fields
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import UsageError, as_usage_error
from konik.sdk.cli.inputs import inputs_of
from konik.sdk.cli.output import Format, Output, console, print_all, print_note, print_one, printable
from konik.sdk.cli.previews import CountOnly, approved, counted
from konik.sdk.cli.values import actor, as_json, moment
from konik.sdk.client import inbox, open_forms
from konik.sdk.client.async_client import Client
from konik.sdk.client.inbox import Ballot, FormDetails
from konik.sdk.client.open_forms import FormId, OpenForm
from konik.sdk.errors import FailedPrecondition, NotFound, PermissionDenied
from konik.sdk.values.narrowing import is_dict

app = typer.Typer(
    cls=ListsByDefault,
    add_completion=False,
    help="List, show, claim, release, save, comment on, move and export forms.\n\n"
    "Without a command, it lists the open forms. See also `konik answer` and `konik assign`.",
)

Id = Annotated[str, typer.Argument(metavar="FORM", help="The form's id, from `konik form list` or `konik show`.")]
User = Annotated[str | None, typer.Option(help="The user to act for (default: you).")]

_ALL: Final = 2**31 - 1
_OTHER_COLUMNS_MIN: Final = 28


class Box(StrEnum):
    OPEN = "open"
    MINE = "mine"
    GROUPS = "groups"
    ANSWERED = "answered"


@app.command("list")
def list_(
    box: Annotated[
        Box,
        typer.Option(
            case_sensitive=False,
            help="All open forms, those of the user, the unclaimed ones of the groups, or the user's answers.",
        ),
    ] = Box.OPEN,
    user: Annotated[str | None, typer.Option(help="List the forms of this user.")] = None,
    group: Annotated[list[str] | None, typer.Option(help="List the forms of this group. Can be repeated.")] = None,
    name: Annotated[str | None, typer.Option(help="Only forms of this class, such as sign-off.")] = None,
    title: Annotated[str | None, typer.Option(help="Only forms whose title has these words, in any order.")] = None,
    due_before: Annotated[str | None, typer.Option(metavar="TIME", help="Only forms that are due before it.")] = None,
    limit: Annotated[int, typer.Option(min=1, max=_ALL, help="List at most this many forms.")] = 50,
    output: Output = Format.TABLE,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """List forms, the most urgent first. Answered forms are listed the latest first."""
    with as_usage_error(ValueError, about="--due-before"):
        due = None if due_before is None else parse_time(due_before)
    request = inbox.list_request(box.value, user, group or None, name, title, due)
    page = ask_cluster(server, certificates, lambda client: inbox.page(client, request, limit, None))
    print_all(output, map(_as_dict, page.forms), lambda: _table(page.forms, box) if page.forms else "no forms")
    if page.next is not None:
        total = f"{'at least ' * page.is_count_capped}{counted(page.count or 0, 'form')}"
        typer.echo(f"The box has {total}, of which {len(page.forms):,} are listed. Raise --limit for more.", err=True)


@app.command()
def show(
    form: Id, user: User = None, output: Output = Format.TABLE, server: Server = None, certificates: Certificates = None
) -> None:
    """Show a form with its fields, its draft and its comments. JSON and YAML also have its schemas."""
    found = ask_cluster(server, certificates, lambda client: client.form(form, user=user))
    print_one(output, _as_dict(found), lambda: _page(found))


@app.command()
def claim(form: Id, user: User = None, server: Server = None, certificates: Certificates = None) -> None:
    """Take a form of your group, so that no colleague works on it."""
    ask_cluster(server, certificates, lambda client: client.claim_form(form, user=user))


@app.command()
def release(form: Id, user: User = None, server: Server = None, certificates: Certificates = None) -> None:
    """Return a claimed form to its group, with its draft."""
    ask_cluster(server, certificates, lambda client: client.release_form(form, user=user))


@app.command()
def save(
    form: Id, fields: Fields = None, user: User = None, server: Server = None, certificates: Certificates = None
) -> None:
    """Change fields of a form's draft. `konik answer` submits it."""
    if not (given := inputs_of(fields)):
        raise UsageError("name the fields to save: write FIELD=VALUE")

    async def change(client: Client) -> None:
        asked = open_forms.Asked.of(await open_forms.get_for(client, FormId.parse(form), user))
        draft = {**asked.task.results, **await parsed_fields(client, asked, given)}
        await inbox.send_draft(client, asked.task, draft, user)

    ask_cluster(server, certificates, change)


@app.command()
def comment(
    form: Id,
    text: Annotated[str, typer.Argument(help="The comment.")],
    user: User = None,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Add a comment to a form."""
    ask_cluster(server, certificates, lambda client: client.comment_on_form(form, text, user=user))


@app.command()
def move(
    user: Annotated[str, typer.Argument(help="The absent user.")],
    to_user: Annotated[str | None, typer.Option(help="The user who gets the forms.")] = None,
    to_group: Annotated[str | None, typer.Option(help="The new group (default: each form keeps its own).")] = None,
    dry_run: CountOnly = False,
    yes: Yes = False,
    reason: Reason = "",
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Return all open forms of an absent user to their groups, or give them to another user or group.

    Drafts and comments stay. It lists the forms that it cannot move, and then exits with 1.
    """
    if to_user is not None and folded(to_user) == folded(user):
        raise UsageError("--to-user names the absent user")
    forms = ask_cluster(server, certificates, lambda client: client.inbox("mine", user=user, limit=_ALL)).forms

    async def move_each(client: Client) -> tuple[int, int]:
        moved = refused = 0
        for form in forms:
            try:
                moved += await inbox.move(client, FormId.parse(form.id), user, to_user, to_group, reason)
            except NotFound:
                continue  # Its run was deleted meanwhile.
            except (FailedPrecondition, PermissionDenied) as error:
                refused += 1
                print_note(f"not moved: {form.id}: {error.message}")
        return moved, refused

    action = f"move {counted(len(forms), 'form')} of {user} to {_assignee(to_user, to_group) or 'their groups'}"
    if not forms:
        typer.echo(printable(f"{user} has no open form"))
    elif approved(printable(action), yes=yes, dry_run=dry_run):
        moved, refused = ask_cluster(server, certificates, move_each)
        typer.echo(f"moved {counted(moved, 'form')}")
        if refused:
            raise typer.Exit(1)


app.command("answers")(answers.list_answers)
app.command()(answers.export)


def _as_dict(form: OpenForm) -> dict[str, Any]:
    document: dict[str, Any] = json.loads(as_json(asdict(form)))
    return document


def _table(forms: list[OpenForm], box: Box) -> Table:
    headings = ("title", "assignee", "answered" if box is Box.ANSWERED else "due")
    table = Table(*(Column(each, overflow="fold") for each in headings), box=None, pad_edge=False)
    # An id is copied into the next command, so the other columns give way.
    fits = max(len(each.id) for each in forms) + _OTHER_COLUMNS_MIN <= console().width
    table.add_column("id", overflow="fold", no_wrap=fits)
    for form in forms:
        remarks = "".join(f" ({remark})" for remark in (_turnout(form), form.has_draft and "draft") if remark)
        title = (form.title or form.name) + remarks
        cells = (title, _holder(form), moment(form.answered or form.due), form.id)
        table.add_row(*map(Text, cells))
    return table


def _turnout(form: OpenForm) -> str:
    return f"{form.answered_seats} of {form.seats} answered" if form.seats else ""


def _ballot(ballot: Ballot) -> tuple[str, str, str]:
    if ballot.values is None:
        return moment(ballot.time), ballot.user, "secret"
    values = ", ".join(f"{name}={_text(value)}" for name, value in ballot.values.items())
    return moment(ballot.time), ballot.user, values


def _page(form: FormDetails) -> RenderableType:
    facts = {
        "form": form.name,
        "run": form.run,
        "status": form.status,
        "vote": form.vote and f"{form.vote.status.replace('_', ' ')}, {_turnout(form)}",
        "assignee": _holder(form),
        "created": moment(form.created),
        "due": moment(form.due),
        "answered": form.answered and f"{moment(form.answered)} by {actor(form.user or '', form.caller or '')}",
        "notes": form.notes,
        "refusal": form.refusal,
    }
    shown = form.shown if is_dict(form.shown) else {} if form.shown is None else {"value": form.shown}
    fields = [
        (name, _value(form, name), _hint(field, is_required=name in form.schema.get("required", ())))
        for name, field in form.schema.get("properties", {}).items()
    ]
    return Group(
        *_section(form.title or form.name, [(name, fact) for name, fact in facts.items() if fact]),
        *_section("\nShown", [(str(name), _text(value)) for name, value in shown.items()]),
        *_section("\nFields", fields),
        *_section("\nAnswers", list(map(_ballot, form.vote.answers if form.vote else ()))),
        *_section("\nComments", [(moment(x.time), actor(x.user, x.caller), x.text) for x in form.comments]),
    )


def _section(heading: str, rows: list[Any]) -> list[RenderableType]:
    if not rows:
        return []
    table = Table(*(Column(overflow="fold") for _ in rows[0]), box=None, show_header=False)
    for row in rows:
        table.add_row(*map(Text, row))
    return [Text(heading, "bold"), table]


def _value(form: FormDetails, name: str) -> str:
    is_masked = has_keyword(form.schema, form.schema["properties"][name], "x-masked")
    return "*****" if is_masked and name in form.values else _text(form.values.get(name, ""))


def _hint(field: dict[str, Any], *, is_required: bool) -> str:
    described = _type(field) if is_required else f"{_type(field)}, optional"
    return f"{described}. {field['description']}" if "description" in field else described


def _type(schema: dict[str, Any]) -> str:
    if "enum" in schema or "anyOf" in schema:
        members = (each for each in schema.get("anyOf", ()) if each.get("type") != "null")
        return " or ".join([*_choices(schema), *map(_type, members)])
    return str(schema.get("x-envelope") or schema.get("format") or schema.get("type") or "JSON")


def _choices(schema: dict[str, Any]) -> list[str]:
    values = list(map(_text, schema.get("enum", ())))
    named = zip(values, schema.get("x-enum-varnames", values), strict=True)
    return [value if value.lower() == name.lower() else f"{value} ({name})" for value, name in named]


def _text(value: object) -> str:
    return value if isinstance(value, str) else as_json(value)


def _holder(form: OpenForm) -> str:
    return f"the guest {form.user}" if form.is_guest else _assignee(form.user, form.group)


def _assignee(user: str | None, group: str | None) -> str:
    return " in ".join(filter(None, (user, group and f"the group {group}")))
