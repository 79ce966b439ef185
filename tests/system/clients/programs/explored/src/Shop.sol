// SPDX-License-Identifier: MIT
pragma solidity ^0.8.20;

import {Coin} from "../lib/coin/Coin.sol";

contract Shop {
    struct Order {
        address buyer;
        uint256[] amounts;
        string note;
    }

    event Sold(address indexed buyer, string indexed note, int16 change, bytes4 tag);

    uint256 public sales;

    function sell(Coin coin, Order calldata order) external {
        for (uint256 i = 0; i < order.amounts.length; i++) coin.mint(order.buyer, order.amounts[i]);
        sales++;
        emit Sold(order.buyer, order.note, -5, 0xc0ffee00);
    }

    function echo(Order calldata order, int8 small, bytes[2] calldata pair) external pure returns (Order memory, int8, bytes[2] memory) {
        require(small != 0, "not zero");
        return (order, small, pair);
    }
}
