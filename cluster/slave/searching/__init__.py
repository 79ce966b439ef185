"""The history index in a slave: it is built and searched on the event loop, in slices of time."""
