"""Sequences of an operator's commands on real clusters, against a model of what each promises."""
