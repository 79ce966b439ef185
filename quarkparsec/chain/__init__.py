"""The parts of a chain: transactions, receipts, headers, blocks, fees and the genesis."""

__path__.append(f"{__path__[0]}/aliases")
