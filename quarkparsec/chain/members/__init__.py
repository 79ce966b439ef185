"""The members of a chain that several organisations own together, and the two things that they sign.

quorum         who they are, and how many of their signatures count
attestations   a member's node signs the blocks that it has executed; a threshold of signatures is a certificate
proposals      the members approve each change of the rules, with their wallets
scheduling     which scheduled changes are withdrawn, so that none takes effect without their approval

`root.members` collects and makes attestations.
"""
