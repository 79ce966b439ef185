// SPDX-License-Identifier: MIT
pragma solidity ^0.8.20;

/// Like WETH9, it wraps and unwraps ether without a Transfer event.
contract Wrapped {
    event Deposit(address indexed owner, uint256 value);
    event Withdrawal(address indexed owner, uint256 value);

    string public name = "Wrapped Ether";
    string public symbol = "WETH";
    uint8 public decimals = 18;
    mapping(address => uint256) public balanceOf;

    function deposit() external payable {
        balanceOf[msg.sender] += msg.value;
        emit Deposit(msg.sender, msg.value);
    }

    function withdraw(uint256 value) external {
        balanceOf[msg.sender] -= value;
        payable(msg.sender).transfer(value);
        emit Withdrawal(msg.sender, value);
    }
}

/// As much of ERC-1155 as an explorer sees. Like most of them, it has no name.
contract Items {
    event TransferSingle(address indexed operator, address indexed from, address indexed to, uint256 id, uint256 value);
    event TransferBatch(address indexed operator, address indexed from, address indexed to, uint256[] ids, uint256[] values);

    mapping(address => mapping(uint256 => uint256)) public balanceOf;

    function supportsInterface(bytes4 id) external pure returns (bool) {
        return id == 0xd9b67a26 || id == 0x01ffc9a7;
    }

    function mintBatch(address to, uint256[] calldata ids, uint256[] calldata values) external {
        for (uint256 i = 0; i < ids.length; i++) balanceOf[to][ids[i]] += values[i];
        emit TransferBatch(msg.sender, address(0), to, ids, values);
    }

    function safeTransferFrom(address from, address to, uint256 id, uint256 value, bytes calldata) external {
        balanceOf[from][id] -= value;
        balanceOf[to][id] += value;
        emit TransferSingle(msg.sender, from, to, id, value);
    }

    /// A batch whose lists claim to be endless.
    function garble(address to) external {
        bytes32 batch = TransferBatch.selector;
        assembly {
            mstore(0, 32)
            mstore(32, not(0))
            log4(0, 64, batch, caller(), 0, to)
        }
    }
}

/// A token with any name.
contract Poser {
    event Transfer(address indexed from, address indexed to, uint256 value);

    string public name;
    string public symbol = "USDC";
    mapping(address => uint256) public balanceOf;

    constructor(string memory chosen) {
        name = chosen;
    }

    function transfer(address to, uint256 value) external {
        balanceOf[to] += value;
        emit Transfer(msg.sender, to, value);
    }
}

contract Calculator {
    function divide(uint256 divisor) public pure returns (uint256) {
        return 1 / divisor;
    }

    function survive() external view {
        try this.divide(0) {} catch {}
    }

    function panic(uint256 code) external pure {
        bytes memory data = abi.encodeWithSignature("Panic(uint256)", code);
        assembly {
            revert(add(data, 32), mload(data))
        }
    }
}
