"""The alerts and the dashboard that come with the node, and a reader for scrapes."""

import json
from pathlib import Path
from typing import Final

import yaml
from prometheus_client.parser import text_string_to_metric_families

from cluster import metrics

FOLDER: Final = Path(metrics.__file__).parent
ALERTS: Final = yaml.safe_load((FOLDER / "alerts.yml").read_text())["groups"][0]["rules"]
TARGETS: Final = [
    target
    for panel in json.loads((FOLDER / "dashboard.json").read_text())["panels"]
    for target in panel.get("targets", ())
]


class Scrape:
    """An answer of `/metrics`."""

    def __init__(self, text: str) -> None:
        families = text_string_to_metric_families(text)
        self.samples: Final = [sample for family in families for sample in family.samples]

    def by(self, label: str, name: str) -> dict[str, float]:
        """The sums of a metric for each value of a label."""
        sums: dict[str, float] = {}
        for sample in self.samples:
            if sample.name == f"quarkparsec_{name}":
                key = sample.labels.get(label, "")
                sums[key] = sums.get(key, 0) + sample.value
        return sums

    def total(self, name: str) -> float:
        """The sum of a metric, which must be there."""
        return self.by("", name)[""]
