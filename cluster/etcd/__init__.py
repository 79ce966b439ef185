"""The etcd members that the node runs itself: their settings, certificates, password and replacement.

member        configures and runs a member, and rejoins one that has lost its data
certificates  the certificate authority, and the members' certificates
password      enables authentication
alone         reads a member's data without a quorum
"""
