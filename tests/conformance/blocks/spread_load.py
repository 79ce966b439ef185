"""The load of `load.py`, with spread contracts among the others.

Every other deployer asks for spread contracts in its access lists, and every other user for all its creations. So
half of the relays, programs and exchanges are spread. OpenZeppelin's contracts and Uniswap join them, from npm.
So do tables, spread and unspread, in which each walk changes what the next one has to read.
"""

from itertools import cycle

from benchmarks.ordinary.uniswap import creation_code
from benchmarks.solidity import compiled

from quarkparsec.chain.creation import create_address
from quarkparsec.crypto.keccak import keccak
from quarkparsec.shard.candidate import HEAVY_GAS_MIN
from quarkparsec.state.spreading import SPREAD_ADDRESS, SWITCH_ON, part_of
from tests.conformance.blocks.load import ETHER, Load, Wallet
from tests.runners.assembler import deploying
from tests.simulation.walks import STEPS_MAX, WALKER, draw_walk, gas_of, new_table
from tests.system.processes.payers import ask
from tests.system.processes.running_cluster import ROOT

SOURCE = ROOT / "tests" / "conformance" / "blocks" / "libraries.sol"
NEVER = 2**64
GAS = 300_000
TABLE_SLOTS = 64
"""Few, because the specification hashes the whole state for every block."""


def compile_libraries():
    """The creation codes of `libraries.sol`, by name."""
    return compiled(SOURCE, is_optimised=False)


class SpreadLoad(Load):
    """`codes`: what `compile_libraries` returns."""

    def __init__(self, url, seed, codes):
        super().__init__(url, seed, spreads=True)
        self._codes = codes
        self._spreaders = self._users[seed % 2 :: 2]
        self._asking += self._users
        # To Ethereum, these are accounts like any other. They get money while their slots are in use.
        self._targets += [part_of(each, bytes(32)) for each in self._relays[:4]]
        self._creators = cycle(self._users)
        self._coins, self._vault, self._deed, self._router = [], None, None, None
        self._keepers = [Wallet.living_on(shard, f"keeper {seed}") for shard in range(3)]
        """Each creates an unspread table and a walker."""
        self._tables, self._walkers = (
            [create_address(one.address, nonce) for one in self._keepers] for nonce in range(2)
        )
        self._spread_table = None

    def set_up(self):
        receipts = super().set_up()
        self._send([self._sign(one, SPREAD_ADDRESS, SWITCH_ON, 30_000) for one in self._spreaders])
        code, own = self._create(self._codes["Coin"]), self._create(self._codes["Coin"])
        self._deed = self._create(self._codes["Deed"])
        factory = self._create(creation_code("v2-core", "UniswapV2Factory"), 0)
        receipts += self._succeed()
        self._coins = [self._create(self._codes["CoinProxy"], code), own]
        self._router = self._create(
            creation_code("v2-periphery", "UniswapV2Router02"), factory, own
        )
        receipts += self._succeed()
        self._vault = self._create(self._codes["Vault"], self._coins[0])
        founder = self._spreaders[0]  # so that the pair is spread, too
        raws = [
            self._call(
                founder,
                coin,
                "mint(address,uint256)",
                one.address,
                10**7 * (2 if one is founder else 1),
            )
            for coin in self._coins
            for one in self._senders
        ]
        adding = "addLiquidity(address,address,uint256,uint256,uint256,uint256,address,uint256)"
        terms = *self._coins, 10**7, 10**7, 0, 0, founder.address, NEVER
        self._send([*raws, self._call(founder, self._router, adding, *terms, gas=4_000_000)])
        receipts += self._succeed()
        pair = bytes.fromhex(receipts[-1]["logs"][-1]["address"][2:])
        spread = [*self._coins, self._vault, self._deed, pair, *self._relays]
        found = [ask(self.rpc, "qp_getSpreading", "0x" + each.hex()) for each in spread]
        assert (found[:5], sorted(found[5:])) == (
            ["storage"] * 5,
            ["nothing"] * 4 + ["storage"] * 4,
        )
        return receipts + self._set_up_tables()

    def walk_together(self):
        """Every sender takes a long walk from the same slot, half of them in the spread table. Doesn't wait."""
        ways = cycle(((self._spread_table, ()), (self._walkers[0], self._tables)))
        self._send(
            [
                self._sign(
                    one, to, _words((STEPS_MAX, 0, 1, *tables)), gas_of(STEPS_MAX, len(tables))
                )
                for one, (to, tables) in zip(self._senders, ways, strict=False)
            ]
        )

    def is_walk(self, receipt):
        """Every walk has enough gas, so it must succeed."""
        return receipt["to"] in {
            "0x" + each.hex() for each in (self._spread_table, *self._walkers)
        }

    def _set_up_tables(self):
        table = new_table(TABLE_SLOTS)
        self._spread_table = self._create(table)
        payer = self._deployers[0]
        self._send([self._sign(payer, one.address, value=ETHER) for one in self._keepers])
        receipts = self._succeed()
        self._send(
            [
                self._sign(one, b"", code, 2_000_000, at_home=True)
                for one in self._keepers
                for code in (table, deploying(WALKER))
            ]
        )
        return receipts + self._succeed()

    def _kinds(self):
        kinds = {self._coin_transfer: 3, self._vault_call: 3, self._claim: 2, self._uniswap: 2}
        return super()._kinds() | kinds | {self._walk: 5}

    # --- kinds of transactions

    def _coin_transfer(self, sender):
        coin, to = self._dice.choice(self._coins), self._dice.choice(self._senders).address
        amount = self._dice.choice((0, 10**7, self._dice.randint(1, 10**7)))
        return self._call(sender, coin, "transfer(address,uint256)", to, amount)

    def _vault_call(self, sender):
        """A gift to the vault changes the price of a share."""
        amount, own = self._dice.randint(1, 10**6), sender.address
        calls = (
            (self._vault, "deposit(uint256,address)", amount, own),
            (self._vault, "redeem(uint256,address,address)", amount // 10, own, own),
            (self._coins[0], "mint(address,uint256)", self._vault, amount // 10**4),
        )
        return self._call(sender, *self._dice.choices(calls, (3, 2, 1))[0])

    def _claim(self, sender):
        return self._call(sender, self._deed, "claim(uint256)", self._dice.randrange(3))

    def _uniswap(self, sender):
        swap = "swapExactTokensForTokens(uint256,uint256,address[],address,uint256)"
        terms = self._dice.randint(10**3, 10**5), 1, 5 * 32, sender.address, NEVER
        return self._call(
            sender, self._router, swap, *terms, 2, *self._dice.sample(self._coins, 2)
        )

    def _walk(self, sender):
        to = self._dice.choice((self._spread_table, self._dice.choice(self._walkers)))
        data, gas = draw_walk(self._dice, self._tables if to in self._walkers else ())
        return self._sign(sender, to, data, self._dice.choice((gas, gas, HEAVY_GAS_MIN)))

    # --- internals

    def _create(self, code, *arguments):
        """Send a creation that asks for a spread contract in its access list. Returns the address."""
        creator = next(self._creators)
        address = create_address(creator.address, creator.nonce)
        data = code + _words(arguments)
        self._send([self._sign(creator, b"", data, 6_000_000, at_home=True)])
        return address

    def _call(self, sender, to, signature, *arguments, gas=GAS):
        return self._sign(sender, to, keccak(signature.encode())[:4] + _words(arguments), gas)

    def _succeed(self):
        receipts = self.settle()
        assert {receipt["status"] for receipt in receipts} == {"0x1"}
        return receipts


def _words(values):
    return b"".join(
        each.to_bytes(32) if isinstance(each, int) else each.rjust(32, b"\0") for each in values
    )
