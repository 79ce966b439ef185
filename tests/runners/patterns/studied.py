"""The pattern of a call of some code, beside four contracts that do nothing."""

from quarkparsec.runners.patterns.study import Study
from quarkparsec.state.missing import StaleCopies
from quarkparsec.state.word_table import WordTable
from tests.runners.assembler import assemble
from tests.runners.scene import Scene, recipient


def pattern_of(code, data=b""):
    scene = Scene()
    for number in range(2, 6):
        scene.contract(recipient(number), assemble("STOP"))
    contract = scene.contract(recipient(1), assemble(code))
    table = WordTable(scene.working.shard, StaleCopies(), {})
    return Study(scene.transaction(contract, data=data), table, scene.block).pattern()
