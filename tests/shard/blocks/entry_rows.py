"""The database row of one transaction. The node encodes a block's rows together, in machine code."""

from quarkparsec.codec import rlp


def entry_row(stored):
    logs_before, receipt = rlp.encode_scalar(stored.logs_before), stored.encoded_receipt
    return rlp.encode_sequence([logs_before, stored.entry.encode(), rlp.encode_bytes(receipt)])
