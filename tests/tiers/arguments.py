"""The command line of `scripts/test`."""

import secrets
import shlex
from argparse import ArgumentParser
from typing import NamedTuple

from tests.tiers.markers import KINDS
from tests.tiers.release import PARTS


class Run(NamedTuple):
    """A run of a tier."""

    tier_flag: str
    """One of "--gate", "--all" and "--lowest", or "" for the quick tier."""
    part: str | None
    """A part of the release tier, or one kind of the tests of any tier."""
    seed: str
    others: list[str]
    """Arguments for pytest."""

    @property
    def tier(self) -> str | None:
        """The tier of its `Selection`."""
        if self.tier_flag == "--all":
            return self.part if self.part in PARTS else None
        return "gate" if self.tier_flag == "--gate" else "quick"

    @property
    def kinds(self) -> tuple[str, ...]:
        return (self.part,) if self.part in KINDS else KINDS

    @property
    def is_quick(self) -> bool:
        return self.tier == "quick"

    @property
    def is_lowest(self) -> bool:
        return self.tier_flag == "--lowest"

    @property
    def lints(self) -> bool:
        return self.tier_flag in ("", "--all") and not self.part

    @property
    def name(self) -> str:
        """The folder of its reports. A run of only some tests doesn't replace those of a whole one."""
        if self.others or self.part in KINDS:
            return "some"
        return self.part or self.tier_flag.removeprefix("--") or "quick"

    @property
    def seed_flag(self) -> str:
        return f"--random-order-seed={self.seed}"

    @property
    def command(self) -> str:
        """The command that runs the same tests in the same order."""
        flags = self.tier_flag, self.part and f"--part={self.part}", self.seed_flag
        return shlex.join(["scripts/test", *filter(None, flags), *self.others])


def read_run(arguments: list[str]) -> Run | None:
    """The run that the arguments ask for; None if they are only for pytest."""
    parser = ArgumentParser("scripts/test", add_help=False, allow_abbrev=False)
    tiers = "lowest", "gate", "all"
    for tier in tiers:
        parser.add_argument(f"--{tier}", action="store_true")
    parser.add_argument("--part", choices=(*PARTS, *KINDS))
    parser.add_argument("--random-order-seed", default=secrets.randbelow(1_000_000))
    own, others = parser.parse_known_args(arguments)
    flag = next((f"--{tier}" for tier in tiers if getattr(own, tier)), "")
    if own.part in PARTS:
        if flag not in ("", "--all"):
            parser.error(f"{own.part} is a part of the release tier, so leave out {flag}")
        flag = "--all"
    return Run(flag, own.part, str(own.random_order_seed), others) if flag or not others else None
