"""Additions on curves y² = x³ + b in affine coordinates, with GMP's integers.

An addition costs little more gas than its call. The curves' libraries would spend most of the time on converting the
points to their own form and back, and the one inversion that both ways need is faster in GMP.

The caller has checked that the points are on the curve. That has no point (0, 0), so zeros stand for infinity. Its
order is odd, so no other point has y = 0.
"""

from gmpy2 import invert, mpz

Point = tuple[mpz, ...]
"""x and y. Over Fp², each has two numbers: the real part, then that of i, where i² = -1."""


def add(first: Point, second: Point, p: mpz) -> Point:
    """Return the sum of two points over Fp."""
    (x1, y1), (x2, y2) = first, second
    if not y1 or not y2:
        return first if y1 else second
    if x1 != x2:
        slope = (y2 - y1) * invert(x2 - x1, p)
    elif y1 == y2:
        slope = 3 * x1 * x1 * invert(y1 + y1, p)
    else:
        return mpz(), mpz()
    x = (slope * slope - x1 - x2) % p
    return x, (slope * (x1 - x) - y1) % p


def add_over_fp2(first: Point, second: Point, p: mpz) -> Point:
    """Return the sum of two points over Fp²."""
    (x1, x1_i, y1, y1_i), (x2, x2_i, y2, y2_i) = first, second
    if not any(first) or not any(second):
        return first if any(first) else second
    if x1 != x2 or x1_i != x2_i:
        rise, rise_i, run, run_i = y2 - y1, y2_i - y1_i, x2 - x1, x2_i - x1_i
    elif first == second:
        rise, rise_i, run, run_i = 3 * (x1 + x1_i) * (x1 - x1_i), 6 * x1 * x1_i, 2 * y1, 2 * y1_i
    else:
        return (mpz(),) * 4
    scale = invert(run * run + run_i * run_i, p)  # 1/z is the conjugate of z over its norm
    slope = (rise * run + rise_i * run_i) * scale % p
    slope_i = (rise_i * run - rise * run_i) * scale % p
    x = ((slope + slope_i) * (slope - slope_i) - x1 - x2) % p
    x_i = (2 * slope * slope_i - x1_i - x2_i) % p
    gap, gap_i = x1 - x, x1_i - x_i
    y, y_i = slope * gap - slope_i * gap_i - y1, slope * gap_i + slope_i * gap - y1_i
    return x, x_i, y % p, y_i % p
