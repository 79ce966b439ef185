"""The pure core of following other clusters. tests/followers/ has clusters of real processes."""
