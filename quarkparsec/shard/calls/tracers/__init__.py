"""Tracers: each shows an execution in a form that clients know from geth or from Parity.

A tracer watches one transaction (`runners.evm.watched`). When that is over, it sees the state before and after it,
and makes a JSON value. What it has collected until then is limited (`tracer.Room`), because an instruction that costs
three units of gas can make it write kilobytes.

tracer          what all tracers have in common
call_tree       the calls of an execution. Several tracers only differ in how they show them:
  call_tracer     callTracer
  erc7562         erc7562Tracer: callTracer with what bundlers check; memory_overflow
  flat_calls      flatCallTracer, and the answers of trace_*
  selectors       4byteTracer
  otterscan       the answers of ots_*
prestate        prestateTracer: the accounts that were used, and what has changed
steps           the struct logger: every instruction; opcode_names
replay          the answer of trace_replayTransaction: calls, changes, and instructions (vm_trace)
table           the tracers by name
"""
