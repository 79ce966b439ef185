"""How many processes a new cluster gets: `cores` counts what the machine allows, and `choice` divides it."""
