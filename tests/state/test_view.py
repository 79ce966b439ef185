"""A view lists its accounts in pages, and finds the parts that a migration has joined."""

from quarkparsec.state.tables import JOINED_KEY, encode_epoch
from quarkparsec.state.well_known_parts import part_of
from quarkparsec.types import home_key
from tests.state.model import ModelEntry, fresh_store
from tests.state.opening import commit, open_state, transact
from tests.state.words import CODES, OTHER_KEY, at_home


def test_pages_of_recipients_begin_with_the_first_and_go_on_after_the_last():
    everybody = [at_home(number) for number in range(1, 4)]
    view = open_state(fresh_store({it: ModelEntry(home_key(it), 1) for it in everybody})).view()
    assert view.recipients(b"", 2) == everybody[:2]
    assert view.recipients(everybody[1], 2) == everybody[2:]


def test_before_a_migration_a_joined_contract_has_the_balance_of_the_named_key():
    contract = at_home(1)
    balances = {home_key(contract): 5, OTHER_KEY: 7}
    parts = {part_of(contract, key): ModelEntry(key, 0, wei) for key, wei in balances.items()}
    store = fresh_store({contract: ModelEntry(home_key(contract), 1, 0, CODES[0]), **parts})
    state = open_state(store)
    commit(store, state, transact(state, {contract: 12}), 1)
    store.write({JOINED_KEY: encode_epoch(1) + contract}, sync=False)
    assert [state.view(0).account(contract, key).balance for key in (None, OTHER_KEY)] == [5, 7]
    assert [state.view(1).account(contract, key).balance for key in (None, OTHER_KEY)] == [12, 12]
