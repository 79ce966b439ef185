"""The pure core of following other clusters. tests/system/followers/ has clusters of real processes."""
