"""The test vectors of the specification, as the code computes them."""

import json
from unittest.mock import Mock

from quarkparsec.chain.block import encode_schedule, encode_summaries
from quarkparsec.chain.members.attestations import Statement
from quarkparsec.chain.members.proposals import Proposal, record_change
from quarkparsec.chain.members.quorum import Quorum
from quarkparsec.chain.rows import row_of
from quarkparsec.chain.rules import RuleChange
from quarkparsec.chain.signed import BlockSignature, appointment_text, numbered
from quarkparsec.chain.signer import Unsigned, sign_native
from quarkparsec.codec import rlp
from quarkparsec.crypto.keccak import EMPTY_HASH, EMPTY_TRIE_ROOT, keccak
from quarkparsec.crypto.signatures import sign_text, signer_of_text
from quarkparsec.root.importing.importer import find_root_block_error
from quarkparsec.runners.lua import library
from quarkparsec.state.account import Account
from quarkparsec.state.spreading import part_of
from quarkparsec.trie.lists import ordered_root
from tests.root.idle_chain import IdleChain

HOLDER, CONTRACT = b"\x11" * 20, b"\x22" * 20
PRODUCER, A, B, HEIR = (number.to_bytes(32, "big") for number in (1, 2, 3, 4))
CHANGE = RuleChange(0, gas_limit=40_000_000)


def vectors():
    """Each value by its name, as the pages spell it."""
    made = _example_chain()
    found = _of_accounts() | _of_blocks(made) | _of_genesis(made.genesis) | _of_signatures(made)
    return {
        name: json.dumps(value) if isinstance(value, str) else _hex(value)
        for name, value in found.items()
    }


def _hex(value):
    return f"0x{value.hex()}"


def _address(key):
    return signer_of_text("", sign_text("", key))


def _by_members(text):
    return sign_text(text, A) + sign_text(text, B)


def _example_chain():
    fields = {
        "chain_id": 4242,
        "shard_count": 2,
        "alloc": {_hex(HOLDER): {"balance": "0x64"}},
        "well_known": {},
        "producer": _hex(_address(PRODUCER)),
        "members": [
            {"address": _hex(_address(key)), "label": it} for key, it in ((A, "A"), (B, "B"))
        ],
    }
    plain = IdleChain(1, revision=4, **fields)
    chain, rules = plain.genesis.hash, plain.blocks[1].rules
    signed = CHANGE._replace(signatures=_by_members(str(Proposal.after(chain, rules, CHANGE))))
    (change,) = record_change(chain, 1, rules, (), signed)
    made = IdleChain(2, [(2, change.values | {"approval": change.approval})], revision=4, **fields)
    assert not any(
        find_root_block_error(made.genesis, made.blocks[n], made.blocks[n - 1]) for n in (1, 2)
    )
    return made


def _lua_place(*keys):
    running = Mock(prices=Mock(key=0))
    running.host.hash_pair = lambda first, second: keccak(first + second)
    running.host.load.return_value = 0
    library.get(running, *keys)
    return running.host.load.call_args.args[0]


def _of_accounts():
    place = _lua_place(b"balance")
    row = row_of(CONTRACT, HOLDER, place)
    transaction = sign_native(Unsigned(4242, 0, 1, 10**9, 21_000, HOLDER, 5), 6, 7, PRODUCER)
    return {
        'list root of "a", "b", "c"': ordered_root([b"a", b"b", b"c"]),
        "entry": Account(1, 10**18, EMPTY_TRIE_ROOT, EMPTY_HASH, 0xFFB92266).encode(),
        "contract": CONTRACT,
        "part for slot 0": part_of(CONTRACT, bytes(32)),
        "holder": HOLDER,
        "place": place,
        "row account": row.account,
        "row slot": row.slot,
        "transaction": transaction,
        "transaction hash": keccak(transaction),
    }


def _of_blocks(made):
    _, block, following = made.blocks
    return {
        **{f"shard {each.shard_id}": each.block_hash for each in block.summaries},
        "fees": rlp.encode_scalar(block.fees_pending),
        "supply": rlp.encode_scalar(block.supply),
        "summaries": keccak(encode_summaries(block.summaries)),
        "rules": keccak(rlp.wrap_list(encode_schedule(block.rules, block.upcoming))),
        "state root": block.header.state_root,
        "rules of block 1": block.rules.encode(),
        "change": block.upcoming[0].encode(),
        "rules of block 2": following.rules.encode(),
    }


def _of_genesis(genesis):
    """The code keeps only the hash, so the list is made as the page describes it."""
    number = rlp.scalar_bytes
    numbers = 4242, 2, genesis.timestamp, 30_000_000, 2**24, 10**9
    alloc = rlp.encode([HOLDER, HOLDER[-4:], number(0), number(100), b"", []])
    listed = rlp.encode(
        [
            *map(number, numbers),
            *(b"prague", b"any_key", b"home", b"none", genesis.coinbase, b""),
            *(keccak(alloc), keccak(b""), genesis.rules.encode()),
        ]
    )
    assert keccak(listed) == genesis.hash
    return {"genesis list": listed, "genesis hash": genesis.hash}


def _of_signatures(made):
    genesis, block = made.genesis, made.blocks[1]
    signature = BlockSignature.make(genesis, block, PRODUCER)
    attested = Statement(block.rules.members_since, 1, block.hash).text(genesis.hash)
    only_a = Quorum(block.rules.members[:1], 1)
    appointment = appointment_text(genesis, 1, block.hash, _address(HEIR), 2, only_a)
    return {
        "producer": _address(PRODUCER),
        "block text": signature.text(genesis),
        "block signature": signature.encode(),
        "appointment text": appointment,
        "appointment": numbered(_by_members(appointment), 2),
        "member A": _address(A),
        "attestation text": attested,
        "attestation of A": sign_text(attested, A),
        "proposal text": str(Proposal.after(genesis.hash, block.rules, CHANGE)),
    }
