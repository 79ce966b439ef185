"""A kernel that decodes the usual transactions, hashes them, and recovers their senders with libsecp256k1.

*Usual* are calls and payments of type 0 or 2 for the cluster's own chain id, without an access list, and with numbers
so small that they can break no rule about their sizes. The kernel refuses nothing: whatever is malformed or unusual
is left to `transaction.decode_transaction`, which has the rules and their messages.
"""

from typing import Final

from quarkparsec.chain.transaction import DYNAMIC_FEE, LEGACY
from quarkparsec.crypto.signatures import HALF_CURVE_ORDER
from quarkparsec.kernels.buffers import (
    RLP_LIST,
    RLP_SHORT_MAX,
    RLP_STRING,
    Buffer,
    Unpacker,
    number_in,
    put_number,
    rlp_end,
    rlp_payload,
    rlp_payload_start,
    width_of,
)
from quarkparsec.kernels.subset import (
    Array,
    Bytes,
    Foreign,
    Record,
    array,
    entry,
    foreign,
    hash_into,
    rest,
    sized,
)

TRANSACTION_OVERHEAD_BYTES: Final = 256
"""The most bytes by which the result for one transaction exceeds its encoding."""

_RAW_BYTES_MAX: Final = 2**15
_CHAIN_ID, _NONCE, _TIP, _FEE_CAP, _GAS, _TO, _VALUE, _DATA, _ACCESS_LIST, _V, _R, _S = range(12)
_FIELDS: Final = 12
_NUMBER_BYTES_MAX: Final = 7
_HALF_ORDER: Final = HALF_CURVE_ORDER.to_bytes(32)
_ZEROS: Final = bytes(64)
_EIP155_OFFSET: Final = 35
_UNCOMPRESSED: Final = 2


class UsualTransactions(Record):
    """The kernel that decodes a batch of transactions. The caller links libsecp256k1's functions and `context`."""

    context: int
    parse: Foreign = foreign(None, 65, 64, None)
    recover: Foreign = foreign(None, 64, 65, 32)
    serialize: Foreign = foreign(None, 65, 8, 64, None)

    _input: Unpacker
    _starts: Array[int] = array(_FIELDS)
    """The offset of each field in the current transaction.

    In type 0, the gas price is both tip and fee cap, and the chain id and the access list are absent.
    """
    _parity: int
    _signature: memoryview = sized(64)
    _digest: memoryview = sized(32)
    _parsed: memoryview = sized(65)
    _point: memoryview = sized(64)
    _key: memoryview = sized(65)
    _key_size: memoryview = sized(8)
    _signed: Buffer = sized(_RAW_BYTES_MAX + 256)
    results: Buffer = rest()
    """A list with None, or [type, nonce, tip, fee cap, gas limit, to, value, data, parity, r, s, sender, hash]."""

    @entry
    def decode(self, raws: Bytes, chain_id: int) -> None:
        """Decode `raws`, a MessagePack list of signed transactions for `chain_id`, into `results`."""
        self._input.position = 0
        self.results.begin_list()
        for _ in range(self._input.count(raws)):
            raw = self._input.item(raws)
            if (
                self._split(raw)
                and self._is_usual(raw, chain_id)
                and self._recover_key(raw, chain_id)
            ):
                self._report(raw)
            else:
                self.results.append_none()

    def _split(self, raw: Bytes) -> bool:
        """Store the offsets of the fields of `raw` in `_starts`. Returns whether all are there, in canonical RLP."""
        if not 0 < len(raw) <= _RAW_BYTES_MAX:
            return False
        is_typed = raw[0] == DYNAMIC_FEE
        start = int(is_typed)
        if not _is_whole(raw, start) or raw[start] < RLP_LIST or rlp_end(raw, start) != len(raw):
            return False
        start = rlp_payload_start(raw, start)
        for field in range(_FIELDS):
            self._starts[field] = start
            if not is_typed and field in (_CHAIN_ID, _TIP, _ACCESS_LIST):
                continue
            if not _is_whole(raw, start) or (raw[start] >= RLP_LIST) != (field == _ACCESS_LIST):
                return False
            start = rlp_end(raw, start)
        return start == len(raw)

    def _is_usual(self, raw: Bytes, chain_id: int) -> bool:
        """Set `_parity`, and return whether the fields of `raw` are within what this kernel supports."""
        for field in range(_FIELDS):
            value = self._field(raw, field)
            size_max = 32 if field >= _R else 31 if field == _VALUE else _NUMBER_BYTES_MAX
            is_number = field not in (_TO, _DATA, _ACCESS_LIST)
            if is_number and value and (len(value) > size_max or value[0] == 0):
                return False
        self._parity = self._number(raw, _V)
        if raw[0] != DYNAMIC_FEE:
            self._parity -= _EIP155_OFFSET + 2 * chain_id
        elif self._field(raw, _ACCESS_LIST) or self._number(raw, _CHAIN_ID) != chain_id:
            return False
        is_priced = self._number(raw, _TIP) <= self._number(raw, _FEE_CAP)
        return is_priced and self._parity in (0, 1) and len(self._field(raw, _TO)) == 20

    def _recover_key(self, raw: Bytes, chain_id: int) -> bool:
        """Recover the signer's public key into `_key`. Returns whether the signature is canonical and valid."""
        signed, r, s = self._signed, self._field(raw, _R), self._field(raw, _S)
        signed.size = 0
        if raw[0] == DYNAMIC_FEE:
            signed.add_byte(DYNAMIC_FEE)
        start = signed.size
        signed.add(raw[self._starts[_CHAIN_ID] : self._starts[_V]])
        if raw[0] != DYNAMIC_FEE:  # EIP-155
            put_number(self._digest[: width_of(chain_id)], chain_id)
            signed.add_string(self._digest[: width_of(chain_id)])
            signed.add_number(RLP_STRING << 8 | RLP_STRING, 2)
        signed.wrap(RLP_LIST, start)
        hash_into(self._digest, signed.since(0))
        self._signature[:] = _ZEROS
        self._signature[32 - len(r) : 32], self._signature[64 - len(s) :] = r, s
        self._key_size[0] = len(self._key)
        return bool(
            not _exceeds(self._signature[32:], _HALF_ORDER)
            and self.parse(self.context, self._parsed, self._signature, self._parity)
            and self.recover(self.context, self._point, self._parsed, self._digest)
            and self.serialize(self.context, self._key, self._key_size, self._point, _UNCOMPRESSED)
        )

    def _report(self, raw: Bytes) -> None:
        """Append the fields, the sender and the hash of `raw` to `results`."""
        results = self.results
        results.count += 1
        results.pack_array(13)
        results.pack_number(DYNAMIC_FEE if raw[0] == DYNAMIC_FEE else LEGACY)
        for field in range(_NONCE, _FIELDS):
            if field < _TO:
                results.pack_number(self._number(raw, field))
            elif field == _V:
                results.pack_number(self._parity)
            elif field != _ACCESS_LIST:
                results.pack(self._field(raw, field))
        hash_into(self._digest, self._key[1:])
        results.pack(self._digest[12:])
        hash_into(self._digest, raw)
        results.pack(self._digest)

    def _field(self, raw: Bytes, field: int) -> Bytes:
        return rlp_payload(raw, self._starts[field])

    def _number(self, raw: Bytes, field: int) -> int:
        return number_in(self._field(raw, field))


def _is_whole(raw: Bytes, start: int) -> bool:
    """Return whether an RLP item begins at `start`, ends within `raw`, and has the shortest prefix."""
    if start >= len(raw):
        return False
    if raw[start] < RLP_STRING:
        return True
    size, payload = raw[start] & 63, rlp_payload_start(raw, start)
    if size > RLP_SHORT_MAX:
        if size > RLP_SHORT_MAX + 2 or payload > len(raw):
            return False
        size = number_in(raw[start + 1 : payload])
        if size <= RLP_SHORT_MAX or raw[start + 1] == 0:
            return False
    if payload + size > len(raw):
        return False
    return raw[start] != RLP_STRING + 1 or raw[payload] >= RLP_STRING


def _exceeds(number: Bytes, limit: Bytes) -> bool:
    """Return whether `number` is greater than `limit`. Both are big-endian, and have the same size."""
    for index in range(len(number)):
        if number[index] != limit[index]:
            return number[index] > limit[index]
    return False
