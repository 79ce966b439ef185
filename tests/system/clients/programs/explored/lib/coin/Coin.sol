// SPDX-License-Identifier: MIT
pragma solidity ^0.8.20;

contract Coin {
    event Transfer(address indexed from, address indexed to, uint256 value);

    error TooMuch(uint256 wanted, string advice);

    string public name = "<img src=x onerror=alert(1)>";
    string public symbol = "<b>C</b>";
    mapping(address => uint256) public balanceOf;

    function mint(address to, uint256 value) external returns (uint256) {
        if (value > 1000) revert TooMuch(value, name);
        emit Transfer(address(0), to, value);
        return balanceOf[to] += value;
    }

    function flood(address to, uint256 count) external {
        for (uint256 i = 1; i <= count; i++) emit Transfer(address(0), to, i);
        balanceOf[to] += 1;
    }
}
