"""Ordinary heavy calls beside a crowd of calls that hardly ever pay."""
