"""Tracers: each renders an execution in a format that clients know from geth, Parity or Otterscan.

A tracer receives the events of one transaction (`runners.evm.watched`). Afterwards it can read the state before and
after the transaction, and builds a JSON value. The data that it collects is limited (`tracer.SizeBudget`), because an
instruction that costs three gas can make it write kilobytes.

tracer          the base class, and the state that tracers read
call_tree       collects the tree of calls, which several tracers render in different ways:
  call_tracer     callTracer
  erc7562         erc7562Tracer: callTracer with the data that bundlers check
  flat_calls      flatCallTracer, and the results of trace_*
  otterscan       the results of ots_*
selectors       4byteTracer
prestate        prestateTracer and Parity's stateDiff: the accounts that were used, and their changes
steps           the struct logger: every instruction
vm_trace        Parity's vmTrace: every instruction with its effects
opcode_names    geth's names of the opcodes
replay          trace_replayTransaction: combines trace, stateDiff and vmTrace
table           the registry of tracers by name
"""
