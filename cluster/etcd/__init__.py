"""The members of etcd that the node runs itself: their settings, certificates, password and replacement."""
