"""A model of large clusters, from costs that are measured on this machine.

costs      what the model needs to know
epochs     what nearly empty epochs cost a real cluster
measuring  all costs, from three real clusters, and a fourth to check the model
model      the simulation, and its assumptions
plot       the result as a picture
command    the command line and the tables

Two benchmarks count the busiest slave's CPU time instead: `spread` for one token, and `routers` for many contracts.
"""
