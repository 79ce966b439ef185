"""The references of the metrics, from their catalogue, and of the alerts, from the file that Prometheus reads."""

import re

import yaml

from cluster import ROOT
from cluster.metrics.catalogue import Metric
from references.markdown import escaped, quoted, table


def metrics() -> str:
    """Return a table of all metrics."""
    rows = [
        (f"`{metric.full_name}`", metric.kind, quoted(metric.labels), escaped(metric.meaning))
        for metric in Metric
    ]
    return table(("metric", "type", "labels", "meaning"), rows)


def alerts() -> str:
    """Return a table of all alerts, with what to do."""
    file = yaml.safe_load((ROOT / "cluster" / "metrics" / "alerts.yml").read_text())
    rows = [
        (
            f"`{rule['alert']}`",
            rule["labels"]["severity"] + (f", after {rule['for']}" if "for" in rule else ""),
            _prose(rule["annotations"]["summary"]),
            _prose(rule["annotations"]["description"]),
        )
        for group in file["groups"]
        for rule in group["rules"]
    ]
    return table(("alert", "severity", "what it says", "what to do"), rows)


def _prose(template: str) -> str:
    """Return an annotation with names in place of Prometheus' variables, and with links to the manual."""
    text = re.sub(r"\{\{ \$(?:labels\.)?(\w+).*?\}\}", r"[\1]", escaped(template))
    return re.sub(r"docs/([\w/-]+\.md)", r"[\1](../\1)", text)
