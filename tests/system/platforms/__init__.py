"""The node on the Pythons, systems and mounts that people have."""
