// SPDX-License-Identifier: MIT
pragma solidity ^0.8.20;

/// Tokens that anybody may move. A balance can be negative, so nobody needs tokens before the load.
contract Coin {
    mapping(address holder => int256) public balanceOf;

    event Transfer(address indexed from, address indexed to, int256 value);

    function move(address from, address to, int256 value) external {
        balanceOf[from] -= value;
        balanceOf[to] += value;
        emit Transfer(from, to, value);
    }
}

/// Buys one coin and sells another, at the price that the product of both reserves gives. It has many markets.
contract Pair {
    struct Reserves {
        uint128 sold;
        uint128 bought;
    }

    mapping(uint256 market => Reserves) public reserves;

    function trade(uint256 market, Coin bought, uint128 amount, address to) external returns (uint128 price) {
        Reserves memory had = reserves[market];
        if (had.sold == 0) had = Reserves(1e18, 1e18);
        price = uint128((uint256(had.bought) * amount) / (uint256(had.sold) + amount));
        reserves[market] = Reserves(had.sold + amount, had.bought - price);
        bought.move(address(this), to, int256(uint256(price)));
    }
}

/// A swap of the benchmarks: it uses this router, a pair and two coins.
contract Router {
    function swap(Pair pair, Coin sold, Coin bought, uint256 market, uint128 amount) external returns (uint128) {
        sold.move(msg.sender, address(pair), int256(uint256(amount)));
        return pair.trade(market, bought, amount, msg.sender);
    }
}

/// Creates a pair and two coins beside itself.
contract Exchange is Router {
    constructor() {
        new Pair();
        new Coin();
        new Coin();
    }
}
