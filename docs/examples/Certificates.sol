// SPDX-License-Identifier: MIT
pragma solidity ^0.8.20;

/// Accepts the blocks of a QuarkParsec chain that its members have certified. It runs on any EVM chain.
/// It knows one set of members: after they change, deploy it again. This is an example, and has had no audit.
contract Certificates {
    bytes32 public immutable genesisHash;
    uint256 public immutable membersSince;
    uint256 public immutable threshold;
    mapping(address => bool) public isMember;
    mapping(uint256 => bytes32) public blockHash;

    constructor(bytes32 genesisHash_, uint256 membersSince_, address[] memory members, uint256 threshold_) {
        require(2 * threshold_ > members.length, "the threshold must be above half");
        (genesisHash, membersSince, threshold) = (genesisHash_, membersSince_, threshold_);
        for (uint256 i = 0; i < members.length; i++) isMember[members[i]] = true;
    }

    /// Takes the fields of qp_getCertificate.
    function accept(uint256 number, bytes32 hash, bytes[] calldata signatures) external {
        require(signatures.length >= threshold, "too few signatures");
        string memory message = string.concat(
            "QuarkParsec chain ", hexadecimal(genesisHash), ", members of block ", decimal(membersSince),
            ": checked block ", decimal(number), ", ", hexadecimal(hash)
        );
        bytes32 digest = keccak256(
            abi.encodePacked("\x19Ethereum Signed Message:\n", decimal(bytes(message).length), message)
        );
        address previous;
        for (uint256 i = 0; i < signatures.length; i++) {
            address signer = signerOf(digest, signatures[i]);
            // Signers come in ascending order, so none can count twice.
            require(signer > previous && isMember[signer], "not another member's signature");
            previous = signer;
        }
        blockHash[number] = hash;
    }

    function signerOf(bytes32 digest, bytes calldata signature) private pure returns (address) {
        return ecrecover(digest, uint8(signature[64]), bytes32(signature[:32]), bytes32(signature[32:64]));
    }

    function hexadecimal(bytes32 word) private pure returns (string memory) {
        bytes16 digits = "0123456789abcdef";
        bytes memory text = new bytes(64);
        for (uint256 i = 0; i < 64; i++) text[i] = digits[uint256(word << (4 * i) >> 252)];
        return string.concat("0x", string(text));
    }

    function decimal(uint256 number) private pure returns (string memory text) {
        do {
            text = string(abi.encodePacked(uint8(48 + number % 10), text));
            number /= 10;
        } while (number > 0);
    }
}
