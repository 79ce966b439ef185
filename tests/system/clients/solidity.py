"""Compiles Solidity with the pinned solc."""

import json
import subprocess


def compiled(toolbox, path):
    """The contracts of a file, by name."""
    settings = {
        "evmVersion": "cancun",
        "optimizer": {"enabled": True, "runs": 200},
        "metadata": {"appendCBOR": False},
        "outputSelection": {"*": {"*": ["evm.bytecode.object", "evm.deployedBytecode.object"]}},
    }
    request = {
        "language": "Solidity",
        "sources": {path.name: {"content": path.read_text()}},
        "settings": settings,
    }
    command = ["node", str(toolbox.folder / "solc.cjs")]
    answer = json.loads(
        subprocess.run(
            command, input=json.dumps(request), capture_output=True, text=True, check=True
        ).stdout
    )
    assert "errors" not in answer, answer["errors"]
    return {name: each["evm"] for name, each in answer["contracts"][path.name].items()}
