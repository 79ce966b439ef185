"""The table of ticket states."""

import inspect
from typing import get_args

from quarkparsec.broker import ticket_states
from quarkparsec.broker.ticket_states import TRANSITIONS, Reason, TicketState, Transition
from quarkparsec.wire.lanes import TicketCommand


def draw() -> str:
    """The table as text."""
    names = [command.__name__ for command in TRANSITIONS[TicketState.ABSENT]]
    lines = [["", *names]]
    for state, row in TRANSITIONS.items():
        lines.append([state.name.lower(), *(_entry(state, cell) for cell in row.values())])
        if any(cell.unless for cell in row.values()):
            lines.append(["", *(_condition(cell) for cell in row.values())])
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    padded = (map(str.ljust, line, widths, strict=False) for line in lines)
    return "\n".join("  ".join(line).rstrip() for line in padded)


def _entry(state: TicketState, cell: Transition) -> str:
    name = cell.answer.name.lower() if isinstance(cell.answer, Reason) else cell.answer.__name__
    arrow = f"→ {cell.to.name.lower()}" if cell.to is not state else ""
    return f"{name} {arrow}".strip()


def _condition(cell: Transition) -> str:
    return f"or {cell.unless.name.lower()}" if cell.unless else ""


def test_every_state_handles_every_command() -> None:
    assert set(TRANSITIONS) == set(TicketState)
    for row in TRANSITIONS.values():
        assert set(row) == set(get_args(TicketCommand))


def test_the_documentation_shows_the_current_table() -> None:
    assert draw() in inspect.cleandoc(ticket_states.__doc__ or "").replace("\n    ", "\n")


def test_every_state_can_be_reached_and_all_but_the_last_ones_left() -> None:
    reached = {(state, cell.to) for state, row in TRANSITIONS.items() for cell in row.values()}
    # Other tickets cause a wound.
    for state in set(TicketState) - {TicketState.ABSENT, TicketState.WOUNDED}:
        assert any(to is state and begin is not state for begin, to in reached)
    # A table lasts for one epoch. Only a newer attempt leaves rolled_back.
    for state in set(TicketState) - {TicketState.COMMITTED, TicketState.ROLLED_BACK}:
        assert any(begin is state and to is not state for begin, to in reached)


def test_only_two_answers_depend_on_the_tickets_locks() -> None:
    conditional = {
        (state, command.__name__)
        for state, row in TRANSITIONS.items()
        for command, cell in row.items()
        if cell.unless
    }
    assert conditional == {(TicketState.BEGUN, "Prepare"), (TicketState.PREPARED, "TryLock")}
