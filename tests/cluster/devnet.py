"""The genesis file of the development network, and a launcher's ordinary options."""

from pathlib import Path

from cluster.configuration.genesis_file import read_genesis
from cluster.local.directory.layout import Options
from quarkparsec.chain.genesis import parse_genesis

DEVNET = Path(__file__).parents[2] / "genesis" / "devnet.json"
ORDINARY = Options(DEVNET, None, 2, 8545, 8546, None)


GENESIS = parse_genesis(read_genesis(DEVNET))
