"""The chain's time. No single wall clock may move it far.

chain_clock   which time a master gives its blocks, and up to which time a follower imports them
warnings      what operators are told when the clocks disagree
"""
