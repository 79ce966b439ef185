"""Tests of the predictions by which tickets lock what a call will need."""
