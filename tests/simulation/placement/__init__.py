"""Days in the life of a cluster whose autopilot is on."""
