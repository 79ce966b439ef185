"""What the core needs from the world. `cluster` provides it, and so does the simulator.

effects     messages, timers and writes that a state machine asks for
store       ordered keys, snapshots and atomic write batches
progress    reports of long work
libraries   native libraries that a machine may lack
"""
