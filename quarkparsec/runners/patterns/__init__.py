"""What a call will read and add, derived from runs of a similar one. The formulas are those of `prediction`.

word_runner  runs a call on a table of words
study        runs one call a few times, and derives a pattern
pattern      predicts similar calls
"""
