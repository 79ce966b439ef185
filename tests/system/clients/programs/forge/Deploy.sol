// SPDX-License-Identifier: MIT
pragma solidity ^0.8.20;

interface Vm {
    function startBroadcast() external;
}

contract Counter {
    uint256 public count;

    function add(uint256 amount) external {
        count += amount;
    }
}

/// Deploys a counter at an address of its own, by the deterministic deployer, and another one as usual.
contract Deploy {
    bool public constant IS_SCRIPT = true;

    function run() external {
        Vm(address(uint160(uint256(keccak256("hevm cheat code"))))).startBroadcast();
        new Counter{salt: bytes32(block.timestamp)}();
        Counter counter = new Counter();
        counter.add(2);
        require(counter.count() == 2);
    }
}
