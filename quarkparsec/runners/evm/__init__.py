"""The runner for EVM contracts. It works on our journal.

runner          one transaction: buy gas, run, refund
call            one eth_call, of which nothing is kept
estimate        eth_estimateGas, by repeated calls
access_list     eth_createAccessList, by repeated calls
outermost       the first frame, which transactions and calls have in common
authorizations  delegations that a transaction sets (EIP-7702)

world           what all frames of a transaction share
frame           one running call: stack, memory, gas
interpreter     the plain interpreter, and how a frame starts and ends
native/         the interpreter in machine code
destinations    where jumps may lead
instructions/   what each opcode does
precompiles/    precompiled contracts
call_data       the input of a call
watched         lets a watcher see each call and each instruction
frame_host      what machines for other languages can do in a frame
contract_rule   what code sees of accounts with other shard keys
rules, forks    the differences between Cancun, Prague and Osaka
faults          how frames end, and geth's words for why they fail
"""
