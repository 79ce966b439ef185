"""`quarkparsec settings`: `report` collects the settings in force with their sources, and `command` prints them."""
