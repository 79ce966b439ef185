"""Pubsub: subscriptions over WebSockets, and filters that clients poll."""
