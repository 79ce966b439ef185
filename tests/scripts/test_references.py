"""The generated parts of the manual are what the code says today."""

import re
from importlib import import_module

import click
import msgspec
import pytest
from references import limits, units
from references.command import WRITERS
from references.files import struct_table
from references.markdown import PART, anchor, escaped, table, unwrapped, with_parts

from cluster import ROOT
from cluster.commands.entry import main
from cluster.disk import bounded
from quarkparsec.errors import InvalidInput

pytestmark = pytest.mark.quick

PYTHON_PAGE = (ROOT / "docs/reference/python.md").read_text()
COMMANDS_PAGE = (ROOT / "docs/reference/commands.md").read_text()


@pytest.mark.parametrize("name", WRITERS)
def test_a_generated_reference_is_current(name):
    page = (ROOT / name).read_text()
    assert page == with_parts(page, WRITERS[name]), "run scripts/write-references"


def test_every_page_with_a_generated_part_has_a_writer():
    pages = {page for page in ROOT.glob("docs/**/*.md") if PART.search(page.read_text())}
    assert pages == {ROOT / name for name in WRITERS}


def test_only_the_text_between_the_marks_is_replaced():
    page = "a\n<!-- generated: x -->\n%s\n<!-- /generated -->\nb\n"
    assert with_parts(page % "old", {"x": lambda: "new\\1\n"}) == page % "new\\1"


def test_a_page_that_has_lost_its_marks_is_refused():
    with pytest.raises(InvalidInput, match="don't agree on x"):
        with_parts("no marks", {"x": str})


def test_help_text_cannot_break_a_table():
    written = table(["a"], [[escaped("x|y\n   *: <all> `<*>`")]])
    assert written == "| a |\n|---|\n| x\\|y \\*: \\<all> `<*>` |\n"


def test_a_line_that_is_indented_further_continues_its_row():
    text = "\n    | a |\n        b |\n    | c |\n\n    d\n  "
    assert unwrapped(text) == "| a | b |\n| c |\n\nd\n"


@pytest.mark.parametrize(
    ("spell", "number", "text"),
    [
        (units.size, 60_000_000, "60 MB"),
        (units.size, 2**20, "1 MiB"),
        (units.size, 2**20 + 1, "1,048,577 bytes"),
        (units.time, 120_000, "2 min"),
        (units.time, 1_500, "1,500 ms"),
        (units.seconds, 3_600, "1 h"),
        (units.power, 2**40, "2^40"),
        (units.power, 1_025, "1,025"),
    ],
)
def test_a_number_gets_a_fitting_unit_and_is_never_rounded(spell, number, text):
    assert spell(number) == text


@pytest.mark.parametrize(
    ("name", "constant"),
    [
        ("docs/reference/limits.md", "cluster.limits.HTTP_KEEPALIVE_MS"),
        ("docs/reference/limits.md", "quarkparsec.jsonrpc.limits.MEMORY_BUDGET_BYTES"),
        ("docs/reference/dev-methods.md", "quarkparsec.limits.MINED_BLOCKS_MAX"),
    ],
)
def test_a_page_is_out_of_date_once_a_limit_changes(name, constant, monkeypatch):
    page = (ROOT / name).read_text()
    before = with_parts(page, WRITERS[name])
    module, _, attribute = constant.rpartition(".")
    monkeypatch.setattr(constant, getattr(import_module(module), attribute) + 1)
    assert with_parts(page, WRITERS[name]) != before


@pytest.mark.parametrize(
    "name", [name for name, kind in vars(bounded).items() if isinstance(kind, bounded.FileKind)]
)
def test_every_kind_of_file_has_a_row_with_its_own_limit(name, monkeypatch):
    kind = getattr(bounded, name)
    monkeypatch.setattr(bounded, name, kind._replace(bytes_max=123))
    assert re.search(rf"\n\| {kind.name}[ ,][^|]*\| 123 bytes", limits.files())


def commands_of(group, prefix):
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        yield f"{prefix} {name}", command
        if isinstance(command, click.Group):
            yield from commands_of(command, f"{prefix} {name}")


def rows_in(heading):
    """The section of the page on commands that has this anchor, and its options as flags, meaning and default."""
    sections = re.split(r"^#{2,3} ", COMMANDS_PAGE, flags=re.MULTILINE)
    (section,) = [each for each in sections if anchor(each.partition("\n")[0]) == heading]
    rows = re.findall(r"^\| (`-.*?) \| (.*) \| (.*) \|$", section, re.MULTILINE)
    return section, [(flags_in(names), *rest) for names, *rest in rows]


def flags_in(text):
    return re.findall(r"`(-[\w.-]+)`", text)


def options_found_from(name):
    """The rows that a reader finds in a command's section, and behind its links to shared options."""
    section, found = rows_in(anchor(name))
    for target, listed in re.findall(r"^- \[.+\]\(#(.+)\): (.+)", section, re.MULTILINE):
        linked = [row for row in rows_in(target)[1] if row[0][0] in flags_in(listed)]
        assert sorted(flag for row in linked for flag in row[0]) == sorted(flags_in(listed))
        found += linked
    return found


def letters(text):
    return re.sub(r"\W", "", text)


def test_every_option_is_found_once_from_its_command_with_its_own_help_and_default():
    for name, command in commands_of(main, "quarkparsec"):
        context = click.Context(command, show_default=True)
        options = {
            (*option.opts, *option.secondary_opts): option
            for option in command.params
            if isinstance(option, click.Option) and not option.hidden
        }
        found = options_found_from(name)
        assert sorted(tuple(flags) for flags, _, _ in found) == sorted(options), name
        for flags, meaning, default in found:
            option = options[tuple(flags)]
            shown = (
                "required"
                if option.required
                else option.get_help_extra(context).get("default", "")
            )
            assert letters(meaning).startswith(letters(option.help)), (name, flags)
            assert letters(default) == letters(shown), (name, flags)


def test_no_option_is_described_twice_in_the_same_words():
    rows = re.findall(r"^\| `-.*", COMMANDS_PAGE, re.MULTILINE)
    assert rows
    assert [row for row in rows if rows.count(row) > 1] == []


class Explained(msgspec.Struct):
    """Not the docstring of a field."""

    port: int
    """Where it listens."""
    hosts: tuple[str, ...] = ("localhost",)
    """The names of the machine."""


class Unexplained(Explained):
    """Not the docstring of a field."""

    later: int = 0


def test_a_field_is_shown_with_its_docstring_and_its_default():
    assert struct_table(Explained).splitlines()[2:] == [
        "| `port` | Where it listens. | required |",
        '| `hosts` | The names of the machine. | `["localhost"]` |',
    ]


def test_a_field_without_a_docstring_is_refused():
    with pytest.raises(InvalidInput, match=r"Unexplained\.later needs a docstring"):
        struct_table(Unexplained)


def test_every_promised_name_can_be_imported_as_the_manual_spells_it():
    rows = re.findall(r"^\| \[`([\w.]+)`\].* \| (`.+`) \|$", PYTHON_PAGE, re.MULTILINE)
    promised = [(module, name) for module, names in rows for name in re.findall(r"\w+", names)]
    assert ("quarkparsec.chain.bloom", "may_contain") in promised
    assert [each for each in promised if not hasattr(import_module(each[0]), each[1])] == []


def test_the_example_of_the_python_names_prints_what_it_says(capsys):
    (example,) = re.findall(r"```python\n(.*?)```", PYTHON_PAGE, re.DOTALL)
    exec(example, {})  # noqa: S102 - the manual's own code
    assert capsys.readouterr().out == example.rpartition("# ")[2]
