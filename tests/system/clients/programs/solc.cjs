#!/usr/bin/env node
// The command line of solc, as far as forge uses it, over npm's solc.
// That takes seconds to load, so each answer is kept for the next test that asks the same.
const { createHash } = require("node:crypto");
const { existsSync, readFileSync, renameSync, writeFileSync } = require("node:fs");

const input = process.argv.includes("--version") ? null : readFileSync(0, "utf8");
const kept = `${__dirname}/solc-${createHash("sha256").update(input ?? "version").digest("hex")}.txt`;
if (!existsSync(kept)) {
  const solc = require("solc");
  const version = solc.version().replace(".Emscripten.clang", ".Linux.g++");
  const answer = input === null ? `solc, the solidity compiler commandline interface\nVersion: ${version}\n` : solc.compile(input);
  writeFileSync(`${kept}.${process.pid}`, answer);
  renameSync(`${kept}.${process.pid}`, kept);
}
process.stdout.write(readFileSync(kept));
