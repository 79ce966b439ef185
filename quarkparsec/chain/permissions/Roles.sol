// SPDX-License-Identifier: MIT
// The source of role_code.py. Its code is part of the rules of existing chains, so it must never change.
pragma solidity 0.8.36;

/// An allow-list with the interface of subnet-evm. An account's role is in the slot that has its address.
contract Roles {
    uint256 internal constant NONE = 0;
    uint256 internal constant ENABLED = 1;
    uint256 internal constant ADMIN = 2;
    uint256 internal constant MANAGER = 3;
    uint256 private constant ADMIN_COUNT_SLOT = 1 << 160;

    event RoleSet(uint256 indexed role, address indexed account, address indexed sender, uint256 oldRole);

    function readAllowList(address account) public view returns (uint256 role) {
        return load(uint160(account));
    }

    function setAdmin(address account) external { setRole(account, ADMIN); }
    function setManager(address account) external { setRole(account, MANAGER); }
    function setEnabled(address account) external { setRole(account, ENABLED); }
    function setNone(address account) external { setRole(account, NONE); }

    function setRole(address account, uint256 role) private {
        uint256 own = readAllowList(msg.sender);
        uint256 old = readAllowList(account);
        require(own == ADMIN || (own == MANAGER && old <= ENABLED && role <= ENABLED), "cannot modify allow list");
        if ((old == ADMIN) != (role == ADMIN)) {
            uint256 admins = load(ADMIN_COUNT_SLOT);
            require(role == ADMIN || admins > 1, "cannot remove the last admin");
            store(ADMIN_COUNT_SLOT, role == ADMIN ? admins + 1 : admins - 1);
        }
        store(uint160(account), role);
        emit RoleSet(role, account, msg.sender, old);
    }

    function load(uint256 slot) private view returns (uint256 word) {
        assembly { word := sload(slot) }
    }

    function store(uint256 slot, uint256 word) private {
        assembly { sstore(slot, word) }
    }
}

/// subnet-evm's minter. It pays from its own balance, the reserve, so the chain's supply doesn't change.
/// Under the rule `direct_mints`, the EVM runs no code for the call with which it pays (runners/permits.py).
contract Minter is Roles {
    event NativeCoinMinted(address indexed sender, address indexed recipient, uint256 amount);

    /// Ether that is paid to the reserve leaves circulation.
    receive() external payable {}

    function mintNativeCoin(address recipient, uint256 amount) external {
        require(readAllowList(msg.sender) != NONE, "non-enabled cannot mint");
        require(amount <= address(this).balance, "the reserve has too little");
        emit NativeCoinMinted(msg.sender, recipient, amount);
        (bool isPaid, ) = recipient.call{value: amount}("");
        require(isPaid, "the recipient refuses ether");
    }
}
