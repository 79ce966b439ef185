// SPDX-License-Identifier: MIT
// The contracts of dapps.py. benchmarks/solidity.py compiles them when they are first needed.
pragma solidity ^0.8.24;

import {ERC1967Proxy} from "package/proxy/ERC1967/ERC1967Proxy.sol";
import {ERC1155, IERC1155} from "package/token/ERC1155/ERC1155.sol";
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

/// Three thousandths of every transfer go to a treasury.
contract FeeCoin is Stablecoin {
    address constant TREASURY = address(bytes20(keccak256("treasury")));

    function transfer(address to, uint256 amount) public override returns (bool) {
        uint256 fee = amount * 3 / 1000;
        _transfer(msg.sender, TREASURY, fee);
        return super.transfer(to, amount - fee);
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

/// Many markets at fixed prices. An order meets the oldest one of the other side, or else waits in line.
contract Book {
    struct Line { uint64 first; uint64 next; bool buys; mapping(uint256 => address) makers; }

    mapping(address => uint256) public placed;
    mapping(uint256 => Line) lines;
    mapping(address => mapping(uint256 => int256)) public position;

    event Ordered(uint256 indexed market, address maker);

    function order(uint256 market, bool buys) external {
        Line storage line = lines[market];
        address maker;
        placed[msg.sender]++;
        if (line.first == line.next || line.buys == buys) {
            (line.makers[line.next++], line.buys) = (msg.sender, buys);
        } else {
            maker = line.makers[line.first];
            delete line.makers[line.first++];
            position[buys ? msg.sender : maker][market]++;
            position[buys ? maker : msg.sender][market]--;
        }
        emit Ordered(market, maker);
    }
}

/// A pool with a reserve for each asset. A reserve's first call in a second adds the interest to its indexes, and
/// every call sets its rate anew. All assets have the same price.
contract Lending {
    /// `supplied` and `borrowed` are shares, which the indexes turn into amounts.
    struct Reserve {
        uint128 supplyIndex; uint128 debtIndex;
        uint128 supplied; uint128 borrowed;
        uint128 ratePerSecond; uint64 updatedAt;
    }

    uint128 constant ONE = 1e18;
    uint128 constant RATE_WHEN_ALL_IS_LENT = 6e9;

    mapping(IERC20 => Reserve) public reserves;
    mapping(address => IERC20) public collateralOf;
    mapping(address => IERC20) public loanOf;
    mapping(IERC20 => mapping(address => uint256)) public supplies;
    mapping(IERC20 => mapping(address => uint256)) public debts;

    function supply(IERC20 asset, uint256 amount) external {
        Reserve storage reserve = accrued(asset);
        uint256 shares = amount * ONE / reserve.supplyIndex;
        collateralOf[msg.sender] = asset;
        supplies[asset][msg.sender] += shares;
        reserve.supplied += uint128(shares);
        setRate(reserve);
        require(asset.transferFrom(msg.sender, address(this), amount));
    }

    /// An account borrows only one asset, up to three quarters of its collateral.
    function borrow(IERC20 asset, uint256 amount) external {
        Reserve storage reserve = accrued(asset);
        uint256 shares = amount * ONE / reserve.debtIndex;
        require(loanOf[msg.sender] == asset || address(loanOf[msg.sender]) == address(0));
        loanOf[msg.sender] = asset;
        uint256 debt = (debts[asset][msg.sender] += shares) * reserve.debtIndex;
        IERC20 collateral = collateralOf[msg.sender];
        require(4 * debt <= 3 * supplies[collateral][msg.sender] * reserves[collateral].supplyIndex);
        reserve.borrowed += uint128(shares);
        setRate(reserve);
        require(asset.transfer(msg.sender, amount));
    }

    function accrued(IERC20 asset) private returns (Reserve storage reserve) {
        reserve = reserves[asset];
        if (reserve.updatedAt == block.timestamp) return reserve;
        if (reserve.updatedAt == 0) {
            (reserve.supplyIndex, reserve.debtIndex) = (ONE, ONE);
        } else {
            uint256 interest = (block.timestamp - reserve.updatedAt) * reserve.ratePerSecond * reserve.debtIndex / ONE;
            reserve.debtIndex += uint128(interest);
            reserve.supplyIndex += uint128(interest * reserve.borrowed / reserve.supplied);
        }
        reserve.updatedAt = uint64(block.timestamp);
    }

    function setRate(Reserve storage reserve) private {
        reserve.ratePerSecond = uint128(uint256(reserve.borrowed) * RATE_WHEN_ALL_IS_LENT / reserve.supplied);
    }
}

/// Sells copies of listed items for ether. A purchase names the item, and only the storage names its seller.
contract Market {
    struct Listing { address seller; uint64 price; uint32 sold; }

    Listing[] public listings;
    mapping(uint256 => mapping(address => uint256)) public owned;

    event Bought(uint256 indexed item, address buyer);

    function list(Listing[] calldata more) external {
        for (uint256 i; i < more.length; i++) listings.push(more[i]);
    }

    function buy(uint256 item) external payable {
        Listing storage listing = listings[item];
        require(msg.value == listing.price);
        listing.sold++;
        owned[item][msg.sender]++;
        (bool isPaid,) = listing.seller.call{value: msg.value}("");
        require(isPaid);
        emit Bought(item, msg.sender);
    }
}

/// The goods of `Offers`. All are copies of item 0.
contract Items is ERC1155("") {
    address private immutable issuer = msg.sender;

    function issue(uint256 amount, address operator, address[] calldata holders) external {
        require(msg.sender == issuer);
        for (uint256 i; i < holders.length; i++) {
            _mint(holders[i], 0, amount, "");
            _setApprovalForAll(holders[i], operator, true);
        }
    }
}

/// Sellers sign offers off the chain, and buyers take them. A fortieth of each price goes to a treasury.
contract Offers {
    address constant TREASURY = address(bytes20(keccak256("treasury")));

    mapping(bytes32 => bool) public isTaken;
    /// A seller withdraws all its offers by raising its generation.
    mapping(address => uint256) public generation;

    event Sold(bytes32 offer, address indexed seller, address indexed buyer);

    function withdrawAll() external { generation[msg.sender]++; }

    function take(IERC1155 items, IERC20 money, address seller, uint256 price, bytes32 salt, uint8 v, bytes32 r, bytes32 s)
        external
    {
        bytes32 offer = keccak256(abi.encode(this, items, money, seller, price, salt, generation[seller]));
        require(!isTaken[offer] && ecrecover(offer, v, r, s) == seller);
        isTaken[offer] = true;
        items.safeTransferFrom(seller, msg.sender, 0, 1, "");
        require(money.transferFrom(msg.sender, seller, price - price / 40));
        require(money.transferFrom(msg.sender, TREASURY, price / 40));
        emit Sold(offer, seller, msg.sender);
    }
}
