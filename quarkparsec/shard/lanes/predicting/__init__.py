"""Predicts what a call will use and add, before it runs. A wrong prediction costs time, and changes no result.

study      runs one call a few times, and derives a pattern
pattern    the formulas for similar calls
predictor  finds a call's pattern, and decides when to study
"""
