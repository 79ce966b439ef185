"""The live page in Chromium: for the README's picture, and for the times on an aged chain."""
