"""In 80 columns, a table breaks no word and shortens no hash."""

from rich.console import Console

from cluster.command_line.tables import LabelledRows, number_lines

HASH = "0x" + "ab" * 32


def test_a_value_that_would_be_broken_goes_below_its_label():
    rows, console = LabelledRows(), Console(width=80)
    rows.add_row("a rather long label", f"it lacks {HASH}")
    rows.add_row("block", "7")
    with console.capture() as shown:
        console.print(rows)
    lines = [line.rstrip() for line in shown.get().splitlines()]
    assert lines == ["a rather long label", f"  it lacks {HASH}", f"{'block':21}7"]


def test_a_number_that_does_not_fit_goes_below_its_label():
    reserve = f"{10**48:,}"
    assert [*number_lines([("a", "1"), ("sum", "1,000")], 80)] == ["a        1", "sum  1,000"]
    assert [*number_lines([("fees not yet paid out", reserve), ("sum", reserve)], 80)] == [
        "fees not yet paid out",
        reserve.rjust(80),
        "sum" + reserve.rjust(77),
    ]
