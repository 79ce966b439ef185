import { createConfig } from "ponder";
import { parseAbi } from "viem";
import { readFileSync } from "node:fs";

const { abi } = JSON.parse(readFileSync(process.env.TOKEN!, "utf8"));
const coin = parseAbi(["event Transfer(address indexed from, address indexed to, int256 value)"]);

export default createConfig({
  chains: { cluster: { id: 20803, rpc: process.env.RPC_URL } },
  contracts: {
    Token: { chain: "cluster", abi, address: process.env.ADDRESS as `0x${string}`, startBlock: 0 },
    Sold: { chain: "cluster", abi: coin, address: process.env.SOLD as `0x${string}`, startBlock: 0 },
  },
});
