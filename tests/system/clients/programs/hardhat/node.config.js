// Hardhat's node with its defaults, but with the devnet's chain id, so that both sign the same bytes.
export default {
  networks: { node: { type: "edr-simulated", chainId: 20803, hardfork: "osaka" } },
};
