"""Recognizes the calls that would become far slower if a contract's storage were spread (`spreading`).

Where the storage is at hand, a read costs the same whether or not it depends on the one before. In other shards, each
link of a chain takes a round trip, and many reads don't fit one reconnaissance run (`missing`). A run doesn't show
what its reads depend on. But the links of a chain hold something, and the call's data doesn't name them. So a call
*walks* a contract if it reads many more of its filled slots than that data has words.

That errs on the safe side: a loop over an array counts, too. A mint to new holders and a payroll don't.
"""

from collections import Counter
from collections.abc import Iterable
from typing import Final

from quarkparsec.state.missing import MISSING_MAX
from quarkparsec.types import RECIPIENT_BYTES, Recipient
from quarkparsec.wire.borrowing import is_slot

WALK_SLOTS_MIN: Final = 32
"""A walk reads at least this many filled slots of one contract beyond those that its data can name. A transfer of a
stablecoin reads fewer than ten, and a swap about twenty."""


def walked_accounts(words: Iterable[tuple[bytes, object]], data: bytes) -> list[Recipient]:
    """Return the accounts that a call with `data` has walked. `words` has each key that it has read, once, with the
    value that it has found. Only keys of the form recipient ‖ slot count.

    The data excuses no more slots than one reconnaissance run finds, so padding hides no long walk.
    """
    counts = Counter([key[:RECIPIENT_BYTES] for key, word in words if word and is_slot(key)])
    least = WALK_SLOTS_MIN + min(len(data) // 32, MISSING_MAX)
    return [Recipient(account) for account, count in counts.items() if count >= least]
