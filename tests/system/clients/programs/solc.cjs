#!/usr/bin/env node
// The command line of solc, as far as forge uses it, over npm's solc.
const { readFileSync, writeSync } = require("node:fs");
const solc = require("solc");

if (process.argv.includes("--version")) {
  writeSync(1, `solc, the solidity compiler commandline interface\nVersion: ${solc.version().replace(".Emscripten.clang", ".Linux.g++")}\n`);
} else {
  process.stdout.write(solc.compile(readFileSync(0, "utf8")));
}
