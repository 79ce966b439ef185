"""What every process needs of its operating system, and the loop that drives its state machines.

driver          feeds a state machine events, and carries out its effects
throttle        limits the time that heavy requests take from blocks
engine          chooses the interpreter for contracts, and caches its machine code
cores           how many cores a process may use, and how many of them are idle
logs            the form of log lines
log_writer      writes them without blocking the process
tasks           runs a process's main tasks together
exit_status     what an exit status means, and messages for errors of the system
signals         how a process is asked to stop, and how it ends with its parent
freed_memory    returns memory to the system
"""
