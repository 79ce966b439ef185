"""Tests of the audit command's parts."""
