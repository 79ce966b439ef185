// SPDX-License-Identifier: MIT
pragma solidity ^0.8.20;

contract Counter {
    uint256 public count;

    event Added(uint256 amount);
    error TooMuch(uint256 amount);

    function add(uint256 amount) external {
        if (amount > 100) revert TooMuch(amount);
        count += amount;
        emit Added(amount);
    }
}
