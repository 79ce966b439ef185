// SPDX-License-Identifier: MIT
pragma solidity ^0.8.20;

/// Accepts the blocks of a QuarkParsec chain that its members have certified. It runs on any EVM chain.
/// It knows one set of members: after they change, deploy it again. This is an example, and has had no audit.
contract Certificates {
    uint256 private constant HALF_ORDER = 0x7fffffffffffffffffffffffffffffff5d576e7357a4501ddfe92f46681b20a0;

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
        address[] memory signers = new address[](signatures.length);
        for (uint256 i = 0; i < signatures.length; i++) {
            signers[i] = signerOf(digest, signatures[i]);
            require(isMember[signers[i]], "not a member's signature");
            for (uint256 j = 0; j < i; j++) require(signers[j] != signers[i], "a member's second signature");
        }
        blockHash[number] = hash;
    }

    function signerOf(bytes32 digest, bytes calldata signature) private pure returns (address signer) {
        require(signature.length == 65, "a signature has 65 bytes");
        bytes32 s = bytes32(signature[32:64]);
        // ecrecover also takes the twin with a high s, which anybody can make of a signature (EIP-2).
        require(uint256(s) <= HALF_ORDER, "a signature has a high s");
        signer = ecrecover(digest, uint8(signature[64]), bytes32(signature[:32]), s);
        require(signer != address(0), "an invalid signature");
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
