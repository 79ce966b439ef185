"""What the root machine needs to follow another cluster."""
