import assert from "node:assert/strict";
import { network } from "hardhat";

const { ethers, networkHelpers } = await network.connect();
const { time } = networkHelpers;
const deploy = () => ethers.deployContract("Counter");

for (const amount of [2n, 3n]) {
  const counter = await networkHelpers.loadFixture(deploy);
  await Promise.all([counter.add(amount), counter.add(amount)]);
  assert.equal(await counter.count(), 2n * amount);
}

const tomorrow = (await time.latest()) + 86400;
await time.increaseTo(tomorrow);
assert.equal(await time.latest(), tomorrow);

const counter = await networkHelpers.loadFixture(deploy);
assert.ok((await time.latest()) < tomorrow);
for (const address of ["0x" + "12".repeat(20), counter.target]) {
  await networkHelpers.impersonateAccount(address);
  await networkHelpers.setBalance(address, 10n ** 18n);
  const receipt = await (await counter.connect(await ethers.getSigner(address)).add(1)).wait();
  assert.equal(receipt.from, address);
}
assert.equal(await counter.count(), 2n);
