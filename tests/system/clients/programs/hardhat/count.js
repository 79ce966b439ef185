import assert from "node:assert/strict";
import { network } from "hardhat";

const { ethers } = await network.connect();
const counter = await ethers.deployContract("Counter");
await counter.waitForDeployment();
await (await counter.add(2)).wait();
assert.equal(await counter.count(), 2n);
assert.equal((await counter.queryFilter("Added")).length, 1);
await assert.rejects(counter.add.staticCall(101), /execution reverted/);
console.log("counted");
