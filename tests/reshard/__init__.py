MARKERS = ("slow", "computing")
