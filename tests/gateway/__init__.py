MARKERS = ("computing",)
