"""The tables of the metrics, of the alerts that Prometheus reads, and of the runbook's entries."""

import re
from typing import Final

import yaml

from cluster import ROOT
from cluster.metrics.catalogue import Metric
from references.markdown import anchor, escaped, headings, quoted, table

_RUNBOOK: Final = ROOT / "docs" / "runbook"
_RUNBOOK_PAGES: Final = (
    *("processes.md", "transactions.md", "disks.md", "hosts.md", "etcd.md", "clocks.md"),
    *("producer.md", "members.md", "keys.md", "backups.md"),
)
"""The pages with entries, from one cluster's failures to those of a network."""


def metrics() -> str:
    """Return a table of all metrics."""
    rows = [
        (f"`{metric.full_name}`", metric.kind, quoted(metric.labels), escaped(metric.meaning))
        for metric in Metric
    ]
    return table(("metric", "type", "labels", "meaning"), rows)


def alerts() -> str:
    """Return a table of all alerts, each with a link to its entry in the runbook."""
    file = yaml.safe_load((ROOT / "cluster" / "metrics" / "alerts.yml").read_text())
    links = {
        f"docs/runbook/{target}": f"[{title}]({target})"
        for page in _RUNBOOK_PAGES
        for title, target in _entries(page)
    }
    rows = [
        (
            f"`{rule['alert']}`",
            rule["labels"]["severity"] + (f", after {rule['for']}" if "for" in rule else ""),
            _prose(rule["annotations"]["summary"]),
            links[rule["annotations"]["runbook"]],
        )
        for group in file["groups"]
        for rule in group["rules"]
    ]
    return table(("alert", "severity", "what it says", "entry"), rows)


def runbook_entries() -> str:
    """Return a table with a row for each page of the runbook, and links to its entries."""
    rows = [
        (
            f"[{headings((_RUNBOOK / page).read_text(), 1)[0]}]({page})",
            " · ".join(f"[{title}]({target})" for title, target in _entries(page)),
        )
        for page in _RUNBOOK_PAGES
    ]
    return table(("subject", "entries"), rows)


def _entries(page: str) -> list[tuple[str, str]]:
    """Return the title and the link's target of each entry on a `page` of the runbook."""
    titles = headings((_RUNBOOK / page).read_text(), 2)
    return [(title, f"{page}#{anchor(title)}") for title in titles]


def _prose(template: str) -> str:
    """Return an annotation with names in place of Prometheus' variables."""
    return re.sub(r"\{\{ \$(?:labels\.)?(\w+).*?\}\}", r"[\1]", escaped(template))
