"""The launcher's options for clients, users and limits, and what they write into cluster.json."""
