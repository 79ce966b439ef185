// The running cluster, as tests/system/clients/toolbox.py describes it, and the token that all programs use.
import { readFileSync } from "node:fs";

export const url = process.env.RPC_URL;
export const key = process.env.PRIVATE_KEY;
export const chainId = 20803;
export const somebody = "0x00000000000000000000000000000000DeaDBeef";
export const token = JSON.parse(readFileSync(process.env.TOKEN, "utf8"));
