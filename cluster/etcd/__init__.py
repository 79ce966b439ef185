"""The etcd members that the node runs itself: their settings, certificates, password and replacement."""
