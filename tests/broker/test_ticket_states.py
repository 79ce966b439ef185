"""The table of ticket states."""

from __future__ import annotations

import inspect
from typing import get_args

from quarkparsec.broker import ticket_states
from quarkparsec.broker.ticket_states import TRANSITIONS, TicketState, draw
from quarkparsec.wire.lanes import TicketCommand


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
