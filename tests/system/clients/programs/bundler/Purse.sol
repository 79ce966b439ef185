// SPDX-License-Identifier: MIT
pragma solidity ^0.8.20;

struct PackedUserOperation {
    address sender;
    uint256 nonce;
    bytes initCode;
    bytes callData;
    bytes32 accountGasLimits;
    uint256 preVerificationGas;
    bytes32 gasFees;
    bytes paymasterAndData;
    bytes signature;
}

/// A smart account that does what anybody tells it, so that the test needs no signatures.
contract Purse {
    receive() external payable {}

    function validateUserOp(PackedUserOperation calldata, bytes32, uint256 owed) external returns (uint256) {
        (bool paid,) = msg.sender.call{value: owed}("");
        return paid ? 0 : 1;
    }

    function pay(address payable to, uint256 value) external {
        to.transfer(value);
    }
}
