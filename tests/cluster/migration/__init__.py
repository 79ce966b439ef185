MARKERS = ("slow",)
