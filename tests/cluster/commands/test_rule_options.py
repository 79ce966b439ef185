"""Each option that `new-genesis` shares with `change-rules` gives a chain the same rule through both."""

import click
import pytest
from click.testing import CliRunner

from cluster.commands import new_genesis
from cluster.commands.operating import change_rules
from cluster.commands.rule_options import Number, rule_options
from quarkparsec.chain.genesis import parse_genesis
from quarkparsec.jsonrpc.arguments.rule_change import parse_rule_change
from quarkparsec.jsonrpc.views.rules import values_view

pytestmark = pytest.mark.slow

ANN, BOB = "0x" + "11" * 20, "0x" + "22" * 20
FLAGS = f"""--gas-limit=40,000,000 --transaction-gas-limit=0x800000 --fork=Prague --code-size-limit=30_000
    --no-spread-contracts --no-children-at-home --coinbase={BOB} --base-fee-doubling=60 --min-base-fee=2gwei
    --no-live-spreading --collect-base-fee
    --fixed-base-fee=3gwei --allow-sender={ANN} --allow-deployer={ANN} --deny-sender={BOB} --owner={BOB}""".split()


def test_each_shared_option_is_tried():
    assert len(click.command()(rule_options()(lambda: None)).params) == len(FLAGS)


@pytest.mark.parametrize("flag", [*FLAGS, "--fork=cancun"])
def test_both_commands_set_the_same_rule(flag, tmp_path):
    line = f"--chain-id 4242 --fund {ANN}=1 --output {tmp_path}/chain.json {flag}"
    result = CliRunner().invoke(new_genesis.main, line.split())
    assert result.exit_code == 0, result.output
    first = values_view(parse_genesis((tmp_path / "chain.json").read_bytes()).rules)
    wanted = change_rules._build_request(
        {}, None, change_rules.main.make_context("", [flag]).params
    )
    ((name, value),) = values_view(parse_rule_change(wanted).change).items()
    assert first[name] == value


@pytest.mark.parametrize("text", ["30000", "030000", " +30000", "3_0000", "30,000", "0X7530"])
def test_a_number_may_be_written_as_either_command_has_taken_it(text):
    assert Number()(text) == 30_000


@pytest.mark.parametrize("text", ["", "lots", "6,0", "0", "-1", "1.5", str(2**63)])
def test_other_numbers_are_refused(text):
    with pytest.raises(click.BadParameter, match="not a whole number"):
        Number()(text)
