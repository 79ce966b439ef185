import hardhatEthers from "@nomicfoundation/hardhat-ethers";
import networkHelpers from "@nomicfoundation/hardhat-network-helpers";
import { defineConfig } from "hardhat/config";
import { createRequire } from "node:module";

const require = createRequire(import.meta.url);

export default defineConfig({
  plugins: [hardhatEthers, networkHelpers],
  solidity: { version: "0.8.36", path: require.resolve("solc/soljson.js") },
  networks: {
    cluster: { type: "http", url: process.env.RPC_URL, accounts: [process.env.PRIVATE_KEY] },
    development: { type: "http", url: process.env.RPC_URL },
  },
});
