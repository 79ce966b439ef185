// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {ERC1967Proxy} from "package/proxy/ERC1967/ERC1967Proxy.sol";
import {ERC20, IERC20} from "package/token/ERC20/ERC20.sol";
import {ERC4626} from "package/token/ERC20/extensions/ERC4626.sol";
import {ERC721} from "package/token/ERC721/ERC721.sol";

/// Anybody can mint, and spend anybody's coins: what a transaction achieves depends on the balances alone.
contract Coin is ERC20("Coin", "COIN") {
    function mint(address to, uint256 amount) external { _mint(to, amount); }

    function _spendAllowance(address, address, uint256) internal pure override {}
}

contract CoinProxy is ERC1967Proxy {
    constructor(address code) ERC1967Proxy(code, abi.encodeCall(Coin.mint, (msg.sender, 1))) {}
}

contract Vault is ERC4626 {
    constructor(IERC20 asset) ERC20("Share", "SHARE") ERC4626(asset) {}
}

contract Deed is ERC721("Deed", "DEED") {
    /// Mints it, takes it from its owner, or burns it if that is the caller.
    function claim(uint256 id) external {
        address owner = _ownerOf(id);
        if (owner == address(0)) _safeMint(msg.sender, id);
        else if (owner == msg.sender) _burn(id);
        else _transfer(owner, msg.sender, id);
    }
}
