// Picks what the node needs from the files of a project: a contract's metadata, and the sources that this names.
//
// forge's default build-info has neither. Its artifacts have the metadata, and the sources are only in the project's
// folders. With --build-info, the build-info has both. So has hardhat's, if its outputSelection names the metadata.

const METADATA_HASH = /a[1-3]646970667358221220([\da-f]{64})/g; // solc's CBOR, up to the hash
const SKIPPED = /(^|\/)(node_modules|lib|cache|broadcast|\.[^/]+)\//; // folders whose JSON is no build of this project

const baseName = (path) => path.split("/").at(-1);

/** The texts for page_addSources. Nothing else of a folder leaves the browser. Throws if the metadata is missing. */
export async function textsFor(bytecode, files) {
  const [, hash] = [...bytecode.matchAll(METADATA_HASH)].at(-1);
  const build = { hash, metadata: new Set(), contents: [], hasStub: false };
  const others = files.filter(({ name }) => !name.endsWith(".json"));
  for (const file of files) {
    const inProject = file.webkitRelativePath.replace(/^[^/]*\//, "");
    if (file.name.endsWith(".json") && !SKIPPED.test(inProject)) readBuild(await file.text(), build);
  }
  const named = new Set([...build.metadata].flatMap((text) => Object.keys(parsed(text)?.sources ?? {})).map(baseName));
  // A file that was chosen by itself may have been renamed.
  const chosen = await Promise.all(others.filter((file) => !file.webkitRelativePath || named.has(file.name)).map((file) => file.text()));
  if (build.metadata.size === 0 && !chosen.some((text) => parsed(text)?.compiler)) throw new Error(lack(build));
  const contents = build.contents.filter(([path]) => named.has(baseName(path))).map(([, text]) => text);
  return [...new Set([...build.metadata, ...contents, ...chosen])];
}

function lack({ hasStub }) {
  const advice = hasStub
    ? "forge's default build-info only lists paths, so choose the project's folder, built as it was deployed"
    : 'Build it as it was deployed; with hardhat, add "metadata" to its outputSelection';
  return `none of these files has this contract's metadata. ${advice}`;
}

function readBuild(text, build) {
  const whole = parsed(text, (name, value) => {
    const metadata = [value?.rawMetadata, value?.metadata].find((candidate) => typeof candidate === "string");
    const code = (value?.evm?.deployedBytecode ?? value?.evm?.bytecode ?? value?.deployedBytecode)?.object;
    if (metadata && (typeof code !== "string" || code.includes(build.hash))) build.metadata.add(metadata);
    if (typeof value?.content === "string") build.contents.push([name, value.content]);
    return value;
  });
  if (whole?.compiler && whole.sources) build.metadata.add(text);
  build.hasStub ||= Boolean(whole?.source_id_to_path && !whole.output);
}

function parsed(text, reviver) {
  try {
    return JSON.parse(text, reviver);
  } catch {
    return null;
  }
}
