// ethers remembers nonces for 250 ms, and receipts come sooner. Its own remedy needs no setting of the provider.
import { NonceManager, Wallet } from "ethers";
import { key } from "./world.mjs";

export const me = new Wallet(key).address;
export const signer = (provider) => new NonceManager(new Wallet(key, provider));
