"""A file has the same project however it is installed, and none if that is in doubt."""

import site

import pytest

from konik.sdk.projects import project_of

BILLING = '[project]\nname = "billing"'
SITE = ".venv/lib/site-packages"


def installed(folder, name, file):
    return {
        f"{folder}/{name}-1.dist-info/METADATA": f"Name: {name}\n",
        f"{folder}/{name}-1.dist-info/RECORD": f"{file},sha256=a,1\n",
    }


LAYOUTS = {
    "checkout": ("billing", "src/app/tasks.py", {"pyproject.toml": BILLING, ".git": ""}),
    "other spelling": ("acme-billing", "tasks.py", {"pyproject.toml": '[project]\nname = "Acme._billing"'}),
    "byte order mark": ("billing", "tasks.py", {"pyproject.toml": "\ufeff" + BILLING}),
    "poetry": ("billing", "tasks.py", {"pyproject.toml": '[tool.poetry]\nname = "billing"'}),
    "monorepo": ("mail", "mail/tasks.py", {"pyproject.toml": BILLING, "mail/pyproject.toml": "project.name = 'mail'"}),
    "wheel": ("acme-mail", f"{SITE}/app/tasks.py", installed(SITE, "acme_mail", "app/tasks.py")),
    "library in a project's environment": (
        "mail",
        f"{SITE}/acme/tasks.py",
        {"pyproject.toml": BILLING, f"{SITE}/pyproject.toml": BILLING}
        | installed(SITE, "other", "x/acme/tasks.py")
        | installed(SITE, "mail", "acme/tasks.py"),
    ),
    "library beside the code": ("mail", "mail.py", {"pyproject.toml": BILLING} | installed(".", "mail", "mail.py")),
    "package with a module named setup": (
        "billing",
        "app/tasks.py",
        {"pyproject.toml": BILLING, "app/setup.py": "", "app/__init__.py": ""},
    ),
    "container": ("", "app/tasks.py", {}),
    "copied into an environment": ("", f"{SITE}/tasks.py", {"pyproject.toml": BILLING}),
    "only settings": ("", "mail/tasks.py", {"pyproject.toml": BILLING, "mail/pyproject.toml": "[tool.ruff]"}),
    "setup script": ("", "mail/tasks.py", {"pyproject.toml": BILLING, "mail/setup.py": ""}),
    "submodule": ("", "mail/tasks.py", {"pyproject.toml": BILLING, "mail/.git": ""}),
    "invalid": ("", "tasks.py", {"pyproject.toml": "[project"}),
    "no table": ("", "tasks.py", {"pyproject.toml": "project = 'billing'"}),
}


@pytest.mark.parametrize(("project", "file", "others"), LAYOUTS.values(), ids=LAYOUTS)
def test_the_project_of_a_file(tmp_path, monkeypatch, project, file, others):
    monkeypatch.setattr(site, "getsitepackages", lambda: [str(tmp_path / SITE)])
    for name, text in (others | {file: ""}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text, encoding="utf-8")
    assert project_of(tmp_path / file) == project


def test_a_linked_folder_belongs_to_the_project_that_has_it(tmp_path):
    for name in ("billing", "mail"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "pyproject.toml").write_text(f"project.name = '{name}'")
    (tmp_path / "billing/shared").symlink_to(tmp_path / "mail")
    assert project_of(tmp_path / "billing/shared/tasks.py") == "mail"
