"""Precompiled contracts: functions from bytes to bytes, with a price that is known in advance.

The output depends only on the input. Invalid input raises InvalidInput, which costs the caller all the gas that it
sent. What py-evm computes in pure Python (seconds for one pairing on BLS12-381 or one KZG proof) runs in native
libraries here, because the gas prices assume them. Where a library has no wheel, Python code gives the same results.
"""
