// SPDX-License-Identifier: MIT
// The contracts of dapps.py. benchmarks/solidity.py compiles them when they are first needed.
pragma solidity ^0.8.24;

import {ERC1967Proxy} from "package/proxy/ERC1967/ERC1967Proxy.sol";
import {ERC20, IERC20} from "package/token/ERC20/ERC20.sol";
import {ERC4626} from "package/token/ERC20/extensions/ERC4626.sol";
import {ERC721} from "package/token/ERC721/ERC721.sol";
import {ECDSA} from "package/utils/cryptography/ECDSA.sol";
import {Pausable} from "package/utils/Pausable.sol";

contract Token is ERC20("Token", "TOKEN") {
    /// It is a part of the code, so a proxy has it, too.
    address private immutable issuer = msg.sender;

    modifier onlyIssuer() {
        require(msg.sender == issuer);
        _;
    }

    /// Also approves `spender` for the holders, so that the set-up needs no transaction of each user.
    function issue(uint256 amount, address spender, address[] calldata holders) external onlyIssuer {
        for (uint256 i; i < holders.length; i++) {
            _mint(holders[i], amount);
            if (spender != address(0)) _approve(holders[i], spender, type(uint256).max);
        }
    }
}

/// Every transfer reads the pause, and the blocklist for both parties.
contract Stablecoin is Token, Pausable {
    mapping(address => bool) public isBlocked;
    mapping(address => mapping(bytes32 => bool)) public isUsed;

    function pause() external onlyIssuer { _pause(); }

    function bar(address holder) external onlyIssuer { isBlocked[holder] = true; }

    /// A payment that its holder has signed, and that anybody may send. As in ERC-3009, its nonce is random.
    function relay(address from, address to, uint256 amount, bytes32 nonce, uint8 v, bytes32 r, bytes32 s) external {
        require(!isUsed[from][nonce]);
        require(ECDSA.recover(keccak256(abi.encode(block.chainid, this, to, amount, nonce)), v, r, s) == from);
        isUsed[from][nonce] = true;
        _transfer(from, to, amount);
    }

    function _update(address from, address to, uint256 amount) internal override whenNotPaused {
        require(!isBlocked[from] && !isBlocked[to]);
        super._update(from, to, amount);
    }
}

contract CoinProxy is ERC1967Proxy {
    constructor(address code) ERC1967Proxy(code, "") {}
}

contract Collection is ERC721("Collection", "NFT") {
    uint256 public minted;

    function mint() external { _safeMint(msg.sender, ++minted); }
}

contract Vault is ERC4626 {
    constructor(IERC20 asset) ERC20("Shares", "SHARE") ERC4626(asset) {}
}
