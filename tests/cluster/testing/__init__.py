"""Tests of the development chain for Python's tests."""
