"""JIT compiler: translates frequently used contract code to Python.

The interpreter needs about 100 ns per instruction before it does anything. So when a contract has often been entered
at a position (its start, or the destination of a jump), a *block* is compiled from there. It follows the code
through jumps with a known destination, and at conditional ones it goes the usual way. Words of the stack become local
variables, and gas is paid for many instructions at once.

Compiled and interpreted code have exactly the same effects:

- A block consists of *segments*. A segment has instructions that only use stack and memory, and then one that may do
  anything. Only this last one can fail for a reason other than gas, or see the remaining gas. So a segment is paid
  for as a whole before it runs. If the gas isn't enough, or the stack would overflow or underflow in the segment,
  the *interpreter* continues at its beginning, and fails where it must.
- Instructions without a translation (operations) are calls to the interpreter's own table.
- Between two blocks, the whole state is in the frame, so the interpreter and blocks can alternate.

Compiling is wasted if the code never runs again, and nobody knows that in advance. So the waste is bounded: the
compiler gets up to a quarter of the time that the interpreter has used (program). The length of a block and the
number of cached blocks are limited, too.

operations   each instruction as a Python expression
source       the source of a block
program      one contract's code: valid jump destinations, frequent entries, compiled blocks
switch       from the interpreter into blocks, and back
"""
