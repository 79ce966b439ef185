// Runs the example light client against a real node, and then offline against altered and forged answers.
// CASE is {url, anchor, block, receipts: [hash …], accounts: [address …], slots: [[address, slot] …]}.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { deflateSync } from 'node:zlib'
import { concat, fromRlp, keccak256, pad, toHex, toRlp } from 'viem'
import { privateKeyToAccount } from 'viem/accounts'
import {
  LightClient, ProofError, httpRequest, lookup, readBlock, stateRootOf, unpackRange,
} from './light-client.mjs'

const { url, anchor, block: blockHex, receipts = [], accounts = [], slots = [] } = JSON.parse(process.env.CASE)
const node = httpRequest(url)
const stranger = privateKeyToAccount(keccak256(toHex('a stranger')))
const ORDER = 0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141n
const ITEM_METHODS = ['eth_getTransactionReceipt', 'debug_getRawBlock', 'debug_getRawReceipts', 'eth_getProof']

const keyOf = (method, params) => JSON.stringify([method, params])
const buffer = (hex) => Buffer.from(hex.slice(2), 'hex')
const toBase64 = (hex) => buffer(hex).toString('base64')
const fromBase64 = (text) => toHex(Buffer.from(text, 'base64'))
const rlpNumber = (number) => (number ? pad(toHex(number), { size: (toHex(number).length - 1) >> 1 }) : '0x')
const newClient = (request) => new LightClient(request, { hash: anchor })
const proofAt = (key, params) => {
  return httpRequest(new URL(`/key/${key.toString(16).padStart(8, '0')}`, url))('eth_getProof', params)
}

function packRange(blocks, signature) {
  const binary = (hex) => concat(['0xc6', toHex(buffer(hex).length, { size: 4 }), hex])
  const parts = ['0x93dc', toHex(blocks.length, { size: 2 }), ...blocks.map(binary), '0x90', binary(signature)]
  return deflateSync(buffer(concat(parts))).toString('base64')
}

function openRange(text) {
  const [blocks, , signature] = unpackRange(text)
  return [blocks.map((block) => toHex(block)), toHex(signature)]
}

// (a) The proved values are the node's ordinary answers.

const brief = (status, gasUsed, logs) => ({
  status: Number(status),
  gasUsed: Number(gasUsed),
  logs: logs.map(({ address, topics, data }) => ({ address: address.toLowerCase(), topics, data })),
})
const items = [
  ...receipts.map((hash) => ({
    hash,
    prove: (client) => client.receipt(hash).then((r) => brief(r.status, r.gasUsed, r.logs)),
    ask: () => node('eth_getTransactionReceipt', [hash]).then((r) => brief(r.status, r.gasUsed, r.logs)),
  })),
  ...accounts.map((address) => ({
    address,
    prove: async (client) => toHex(await client.balance(address, await client.block(Number(blockHex)))),
    ask: () => node('eth_getBalance', [address, blockHex]),
  })),
  ...slots.map(([address, slot]) => ({
    address,
    prove: async (client) => client.slot(address, slot, await client.block(Number(blockHex))),
    ask: () => node('eth_getStorageAt', [address, toHex(BigInt(slot), { size: 32 }), blockHex]),
  })),
]

const pool = new Map() // All genuine answers. An altered one may lead to calls that only another item has made.

async function record(item) {
  for (let tries = 1; ; tries++) {
    item.calls = new Map()
    const client = newClient(async (method, params) => {
      const key = keyOf(method, params)
      if (!item.calls.has(key)) item.calls.set(key, { method, params, answer: await node(method, params) })
      return item.calls.get(key).answer
    })
    const prove = client.block.bind(client)
    client.block = async (number) => (item.block = await prove(number))
    try {
      return await item.prove(client)
    } catch (error) {
      if (!error.pending || tries === 1200) throw error
      await sleep(100)
    }
  }
}

for (const item of items) {
  item.value = await record(item)
  assert.deepEqual(item.value, await item.ask(), item.hash ?? item.address)
  for (const [key, call] of item.calls) pool.set(key, call)
}

// A client that meets a wrong signer asks for the successions after the last one that it knows.
for (const { method, answer } of [...pool.values()]) {
  if (method !== 'qp_getProducers' || !answer.length) continue
  const params = [toHex(readBlock(buffer(openRange(answer.at(-1))[0][0])).number)]
  pool.set(keyOf(method, params), { method, params, answer: await node(method, params) })
}

/** Proves an item offline. `lies` maps a method to a function from the true answer and the params to another one. */
async function replay(item, lies) {
  let count = 0
  const client = newClient(async (method, params) => {
    count++
    const key = keyOf(method, params)
    const answer = (item.calls.get(key) ?? pool.get(key))?.answer ?? null
    return lies[method] ? lies[method](answer, params) : answer
  })
  // Recovering signers takes most of the time, so the block isn't proved again if no lie can touch its proof.
  const methods = Object.keys(lies)
  if (methods.length && methods.every((method) => ITEM_METHODS.includes(method))) {
    const prove = client.block.bind(client)
    client.block = async (number) => (number === item.block.number ? item.block : prove(number))
  }
  const outcome = await item.prove(client).then((value) => ({ value }), (error) => ({ error }))
  assert.ok(count <= item.calls.size + 1100, 'the client makes too many calls')
  if (outcome.error && !(outcome.error instanceof ProofError)) throw outcome.error
  return outcome
}

// Without a lie, the recordings must suffice. Otherwise the refusals below would show nothing.
for (const [index, item] of items.entries()) {
  const isFirst = items.findIndex(({ block }) => block.hash === item.block.hash) === index
  assert.deepEqual(await replay(item, isFirst ? {} : { eth_getProof: (truth) => truth }), { value: item.value })
}

// (b) Altered answers. Each function below gives the altered forms of one value.

function flip(hex, index) {
  const data = buffer(hex)
  data[index] ^= 1
  return toHex(data)
}

function flips(hex) {
  const length = buffer(hex).length
  return length ? [...new Set([0, length >> 1, length - 1])].map((index) => flip(hex, index)) : ['0x01']
}

const alterBytes = (hex) => [...flips(hex), hex.slice(0, -2), `${hex}00`]
const alterQuantity = (hex) => [toHex(Number(hex) + 1), toHex(Math.abs(Number(hex) - 1)), '0xffffffffffff', 1, null]
const ends = (values, most) => [...values.keys()].filter((i) => i < most - 1 || i === values.length - 1)

function alterList(values, alterItem, most = 4) {
  const forms = values.length ? [[]] : [['0x']]
  if (values.length > 1) forms.push(values.toReversed())
  for (const i of ends(values, most)) {
    forms.push(values.toSpliced(i, 1), values.toSpliced(i, 0, values[i]))
    forms.push(...alterItem(values[i]).map((form) => values.with(i, form)))
  }
  return forms
}

/** One bit of each byte string in a decoded RLP value, and each list without its last item. */
function alterTree(tree) {
  if (!Array.isArray(tree)) return [flips(tree).at(-1)]
  const inner = ends(tree, 24).flatMap((i) => alterTree(tree[i]).map((form) => tree.with(i, form)))
  return [tree.length ? tree.slice(0, -1) : ['0x'], ...inner]
}

const alterRlp = (hex) => [...alterBytes(hex), ...alterTree(fromRlp(hex)).map((tree) => toRlp(tree))]
const alterFields = (object, alterers) => Object.entries(alterers).flatMap(([name, alter]) => {
  if (object[name] === undefined || object[name] === null) return [{ ...object, [name]: {} }]
  return [undefined, null, ...alter(object[name])].map((form) => ({ ...object, [name]: form }))
})

/** Gives all forms the first time for a name, and later only `few` of them, but other ones each time. */
const uses = new Map()
function thinned(name, forms, few) {
  const use = uses.get(name) ?? 0
  uses.set(name, use + 1)
  const step = use ? Math.ceil(forms.length / few) : 1
  return forms.filter((_, i) => (i + use) % step === 0)
}

const alterBlock = (hex) => thinned('root block', alterRlp(hex), 8)
const alterBase64Block = (text) => [text.slice(0, -8), ...alterBlock(fromBase64(text)).map(toBase64)]
const alterNodes = (nodes) => alterList(nodes, (hex) => [...flips(hex), null], 8)
const alterAccountProof = (proof) => alterFields(proof, { accountProof: alterNodes })
const alterCertificate = (certificate) => alterFields(certificate, {
  number: alterQuantity,
  hash: alterBytes,
  membersSince: alterQuantity,
  signatures: (signatures) => alterList(signatures, alterBytes, 2),
})

function alterRange(text) {
  const [blocks, signature] = openRange(text)
  const signatures = [7, 39, 40, 41, 104, 105].map((index) => flip(signature, index))
  return [
    ...alterBytes(fromBase64(text)).map(toBase64),
    ...alterList(blocks, alterBlock, 2).map((form) => packRange(form, signature)),
    ...[...signatures, signature.slice(0, -2)].map((form) => packRange(blocks, form)),
  ]
}

const ALTERERS = {
  qp_getRootBlock: alterBase64Block,
  debug_getRawHeader: alterRlp,
  qp_getSignedRoot: alterRange,
  qp_getProducers: (ranges) => alterList(ranges, (range) => thinned('succession', alterRange(range), 3), 3),
  qp_getCertificate: alterCertificate,
  qp_getMemberChanges: (changes) => alterList(changes, (change) => {
    return thinned('change', alterFields(change, { block: alterBase64Block, certificate: alterCertificate }), 8)
  }),
  eth_getTransactionReceipt: (receipt) => alterFields(receipt, { blockNumber: alterQuantity }),
  debug_getRawBlock: (hex) => {
    const [header, transactions, ...rest] = fromRlp(hex)
    return [...alterBytes(hex), ...alterList(transactions, alterTree).map((form) => toRlp([header, form, ...rest]))]
  },
  debug_getRawReceipts: (list) => alterList(list, (hex) => {
    const start = Number(hex.slice(0, 4)) < 0xc0 ? 4 : 2
    return [...flips(hex), ...alterRlp(`0x${hex.slice(start)}`).map((form) => hex.slice(0, start) + form.slice(2))]
  }),
  eth_getProof: (proof) => alterFields(proof, {
    accountProof: alterNodes,
    home: alterAccountProof,
    balance: () => ['0x123456'],
    storageProof: (list) => alterList(list, (item) => {
      return alterFields(item, { proof: alterNodes, part: alterAccountProof, value: () => ['0x123456'] })
    }),
  }),
}

let [altered, refused] = [0, 0]
const done = new Map()
for (const item of items) {
  for (const [key, { method, answer }] of item.calls) {
    const isOwn = ITEM_METHODS.includes(method)
    // A lie about the chain makes the client prove its block anew, so two calls of each method must do.
    if (!isOwn && (done.has(key) || [...done.values()].filter((other) => other === method).length >= 2)) continue
    done.set(key, method)
    const others = [...pool].filter(([other, call]) => other !== key && call.method === method)
    const isCheap = isOwn && method !== 'eth_getTransactionReceipt'
    const substitutes = others.slice(0, isCheap ? 6 : 1).map(([, call]) => call.answer)
    const own = [null, {}, [], 7, '0x', 'text', ...ALTERERS[method](answer)]
    for (const form of [...(isCheap ? own : thinned(method, own, 6)), ...substitutes]) {
      const lie = (truth, params) => (keyOf(method, params) === key ? form : truth)
      const { value, error } = await replay(item, { [method]: lie })
      if (error) refused++
      else assert.deepEqual(value, item.value, `a wrong value after ${key} gave ${JSON.stringify(form)}`)
      altered++
    }
  }
}

// (c) Forgeries. Each is tried with the first item that allows it: its function gives lies, or nothing.

const forgeries = []
async function forgery(name, reason, make) {
  for (const item of items) {
    const find = (method) => [...item.calls.values()].find((call) => call.method === method)
    const lies = await make(item, (method) => find(method)?.answer, (method) => find(method)?.params)
    if (!lies) continue
    const { error } = await replay(item, lies)
    assert.ok(error, `the client has accepted ${name}`)
    assert.match(error.message, reason, `${name}: ${error.message}`)
    return forgeries.push(name)
  }
}

const rootBlock = async (number) => fromBase64(await node('qp_getRootBlock', [toHex(number)]))
const firstHex = await rootBlock(1)
const first = readBlock(buffer(firstHex))
const header0 = fromRlp(await node('debug_getRawHeader', ['0x0']))
const chain = `QuarkParsec chain ${header0[13]}`
const named = (name, value) => [toHex(name), value]
const STRANGER_ALONE = [named('members', [[stranger.address, toHex('S')]]), named('threshold', '0x01')]
const strangerSigns = (message) => stranger.signMessage({ message })

/** A root block with edited fields, and the state root that fits them. */
function rebuilt(hex, edit) {
  const fields = fromRlp(hex)
  edit(fields)
  fields[0][3] = stateRootOf(fields)
  return toRlp(fields)
}

async function strangerRange(hex) {
  const { number, hash } = readBlock(buffer(hex))
  const signature = await strangerSigns(`${chain}: block ${number} is ${hash}, demand 0`)
  return packRange([hex], concat([toHex(number, { size: 8 }), hash, '0x00', signature]))
}

/** A block in which the stranger appoints itself, and perhaps makes itself the only member. */
async function selfAppointed({ number, parentHash }, asMember) {
  const address = stranger.address.toLowerCase()
  const piece = asMember ? `, and 1 of these members sign: ${address} S` : ''
  const text = `${chain}: after block ${number - 1}, ${parentHash}, ${address} produces${piece}`
  const signature = await strangerSigns(text)
  const since = rlpNumber(number)
  const quorum = [...STRANGER_ALONE, named('members_since', since)]
  return rebuilt(await rootBlock(number), (fields) => {
    fields[7] = [since, ...fields[7].slice(1, 9), address, asMember ? '0x' : address, signature]
    fields[7].push(...(asMember ? quorum : []), named('revision', '0x04'))
  })
}

// The anchor

await forgery('another block as the anchor', /trusted hash/, async ({ block }) => {
  const other = toBase64(await rootBlock(block.number))
  return block.number > 1 && { qp_getRootBlock: () => other }
})
await forgery('another genesis hash', /header 0/, () => ({
  debug_getRawHeader: () => toRlp(header0.with(13, keccak256('0x'))),
}))
await forgery('rules that the state root lacks', /state root/, () => {
  const fields = fromRlp(firstHex)
  fields[7][9] = stranger.address
  return { qp_getRootBlock: () => toBase64(toRlp(fields)) }
})
await forgery('an unknown revision', /revision 8/, () => ({
  qp_getRootBlock: () => toBase64(rebuilt(firstHex, (fields) => fields[7].splice(-1, 1, named('revision', '0x08')))),
}))

// Producers

const NOT_PRODUCER = /isn't signed by its producer/
const successions = (answer) => (answer('qp_getProducers') ?? []).map((range) => openRange(range)[0][0])

await forgery('a block signed by a stranger', NOT_PRODUCER, async ({ block }, answer) => {
  return answer('qp_getSignedRoot') && { qp_getSignedRoot: async () => strangerRange(await rootBlock(block.number)) }
})
await forgery('a block that names its own signer', NOT_PRODUCER, async ({ block }, answer) => {
  const forged = rebuilt(await rootBlock(block.number), (fields) => (fields[7][9] = stranger.address))
  return answer('qp_getSignedRoot') && { qp_getSignedRoot: () => strangerRange(forged) }
})
await forgery("another block's signed range", /doesn't begin with/, ({ block }, answer) => {
  return answer('qp_getSignedRoot') && { qp_getSignedRoot: () => node('qp_getSignedRoot', [toHex(block.number - 1)]) }
})
await forgery('a hidden change of the producer', NOT_PRODUCER, ({ block }, answer) => {
  return answer('qp_getSignedRoot') && block.rules.producer !== first.next.producer && { qp_getProducers: () => [] }
})
await forgery('a succession signed by a stranger', NOT_PRODUCER, (_, answer) => {
  const [hex] = successions(answer)
  return hex && { qp_getProducers: async () => [await strangerRange(hex)] }
})
await forgery('a producer that appoints itself', /appointment is signed by a stranger/, ({ block }, answer) => {
  const lie = async () => [await strangerRange(await selfAppointed(block, false))]
  return answer('qp_getProducers') && { qp_getProducers: lie }
})
await forgery('endless successions', /out of order/, (_, answer) => {
  const [range] = answer('qp_getProducers') ?? []
  const goesOn = range && !readBlock(buffer(successions(answer)[0])).next.quorum.members.length
  return goesOn && { qp_getProducers: () => Array(16).fill(range) }
})
await forgery('a hidden coming of the members', /hidden the coming/, async ({ block }, answer) => {
  if (!answer('qp_getProducers') || !answer('qp_getCertificate')) return
  const blocks = successions(answer).map((hex) => readBlock(buffer(hex)))
  const index = blocks.findIndex(({ next }) => next.quorum.members.length)
  // The successions before the hidden one must lead to the key that has signed the block.
  if (index < 0 || (blocks[index - 1] ?? first).next.producer !== block.rules.producer) return
  const range = await node('qp_getSignedRoot', [toHex(block.number)])
  return range && { qp_getProducers: (truth) => (truth ?? []).slice(0, index), qp_getSignedRoot: () => range }
})

// Members

const certificateForgery = (name, reason, edit) => forgery(name, reason, async ({ block }, answer) => {
  const certificate = answer('qp_getCertificate')
  // The threshold is known only if the certificate is of the block's own members.
  if (!certificate || Number(certificate.membersSince) !== block.rules.quorum.since) return
  const fields = await edit(certificate, block.rules.quorum.threshold, block)
  return fields && { qp_getCertificate: () => ({ ...certificate, ...fields }) }
})

await certificateForgery('a certificate with too few signers', /too few/, ({ signatures }, threshold) => ({
  signatures: signatures.slice(0, threshold - 1),
}))
await certificateForgery('a certificate with a repeated signer', /repeated/, ({ signatures }, threshold) => ({
  signatures: Array(Math.max(threshold, 2)).fill(signatures[0]),
}))
await certificateForgery('a certificate with a stranger', /stranger/, async (certificate) => {
  const { membersSince, number, hash, signatures } = certificate
  const text = `${chain}, members of block ${Number(membersSince)}: checked block ${Number(number)}, ${hash}`
  return { signatures: signatures.with(0, await strangerSigns(text)) }
})
await certificateForgery('a signature with a high s', /canonical/, ({ signatures }) => {
  const [r, s, v] = [signatures[0].slice(0, 66), `0x${signatures[0].slice(66, 130)}`, signatures[0].slice(130)]
  const twin = concat([r, toHex(ORDER - BigInt(s), { size: 32 }), v === '1b' ? '0x1c' : '0x1b'])
  return { signatures: signatures.with(0, twin) }
})
await certificateForgery('a certificate of an earlier block', /a block before/, (_, __, block) => {
  const answers = (name) => [...pool.values()].filter(({ method }) => method === name).flatMap(({ answer }) => answer)
  const known = [...answers('qp_getCertificate'), ...answers('qp_getMemberChanges').map((c) => c.certificate)]
  return known.find((certificate) => Number(certificate?.number) < block.number)
})
await forgery('an uncertified block', /trusted hash/, async ({ block }, answer) => {
  const forged = toBase64(rebuilt(await rootBlock(block.number), (fields) => (fields[3] = '0x01')))
  const lie = (truth, [number]) => (Number(number) === block.number ? forged : truth)
  return answer('qp_getCertificate') && { qp_getRootBlock: lie }
})
await forgery('a hidden change of the members', /of other members/, (_, answer) => {
  const [change] = answer('qp_getMemberChanges') ?? []
  const number = change && readBlock(Buffer.from(change.block, 'base64')).number
  return number > 1 && Number(answer('qp_getCertificate').membersSince) >= number && { qp_getMemberChanges: () => [] }
})

const boundaryForgery = (name, reason, edit) => forgery(name, reason, (_, answer) => {
  const changes = answer('qp_getMemberChanges') ?? []
  const index = changes.findIndex(({ certificate }) => Number(certificate?.number) > 1)
  if (index < 0) return
  return { qp_getMemberChanges: () => changes.with(index, { ...changes[index], ...edit(changes[index]) }) }
})

await boundaryForgery('a boundary without its certificate', /neither|stranger/, () => ({ certificate: null }))
await boundaryForgery('a boundary to a stranger', /another block's certificate/, ({ block, certificate }) => {
  const change = [rlpNumber(Number(certificate.number) + 1), '0x', '0x', '0x', '0x', ...STRANGER_ALONE]
  return { block: toBase64(rebuilt(fromBase64(block), (fields) => (fields[8] = [change]))) }
})
await forgery('members that appoint themselves', /appointment (has too few|.* stranger)/, (item, answer) => {
  const lie = async () => [{ block: toBase64(await selfAppointed(item.block, true)), certificate: null }]
  return answer('qp_getMemberChanges') && { qp_getMemberChanges: lie }
})
await forgery('endless changes of the members', /out of order/, (_, answer) => {
  const page = Array(16).fill({ block: toBase64(firstHex), certificate: null })
  return answer('qp_getMemberChanges') && { qp_getMemberChanges: () => page }
})

// Receipts

const otherReceipt = (item) => items.find((other) => item.hash && other.hash && other.block.hash !== item.block.hash)
const receiptForgery = (name, reason, method) => forgery(name, reason, (item) => {
  const call = [...(otherReceipt(item)?.calls.values() ?? [])].find((call) => call.method === method)
  const differs = call && otherReceipt(item).block.receiptsRoot !== item.block.receiptsRoot
  return differs && { [method]: () => call.answer }
})

await receiptForgery('the receipts of another block', /receipts don't match/, 'debug_getRawReceipts')
await receiptForgery('the transactions of another block', /transactions don't match/, 'debug_getRawBlock')
await receiptForgery('a transaction placed in another block', /isn't in block/, 'eth_getTransactionReceipt')

// Accounts and slots

const LACKS = /lacks the trie node/
const EMPTY_TRIE = keccak256('0x80')
const homeShard = ({ address, block }) => Number(`0x${address.slice(-8)}`) % block.shardRoots.length
const hasRoot = (nodes, root) => root === EMPTY_TRIE || nodes.some((hex) => keccak256(hex) === root)
const homeRoot = (item) => item.block.shardRoots[homeShard(item)]

/** The genuine proof from a shard that isn't the home, if `wanted` likes the entry that it shows. */
const shardForgery = (name, wanted) => forgery(name, LACKS, async (item, answer, params) => {
  if (!item.address || answer('eth_getProof').home || homeRoot(item) === EMPTY_TRIE) return
  const { address, block } = item
  const truth = lookup(homeRoot(item), address, answer('eth_getProof').accountProof)
  for (const [shard, root] of block.shardRoots.entries()) {
    if (!truth || root === homeRoot(item)) continue
    const proof = await proofAt(shard, params('eth_getProof')).catch(() => null)
    if (!proof || !hasRoot(proof.accountProof, root)) continue // The node may refuse, or choose another shard.
    const entry = lookup(root, address, proof.accountProof)
    if (wanted(entry && fromRlp(entry), fromRlp(truth))) return { eth_getProof: () => ({ ...proof, home: null }) }
  }
})

await shardForgery('a genuine proof from the wrong shard', (entry) => !entry)
await shardForgery('a stale foreign entry after a split', (entry, truth) => {
  return entry && entry[4] === truth[4] && entry[1] !== truth[1]
})
await forgery("a reference as the contract's account", LACKS, (item, answer) => {
  const proof = answer('eth_getProof')
  if (!proof?.home || hasRoot(proof.accountProof, homeRoot(item))) return
  return { eth_getProof: () => ({ ...proof, accountProof: proof.home.accountProof, home: null }) }
})
await forgery('a hidden home', LACKS, (item, answer) => {
  const proof = answer('eth_getProof')
  if (!proof?.home || hasRoot(proof.accountProof, homeRoot(item))) return
  return { eth_getProof: () => ({ ...proof, home: null }) }
})
await forgery("an earlier block's proof", LACKS, async (item, _, params) => {
  if (!item.address) return
  const proof = await node('eth_getProof', params('eth_getProof').with(2, '0x1')).catch(() => null)
  return proof && !hasRoot((proof.home ?? proof).accountProof, homeRoot(item)) && { eth_getProof: () => proof }
})
await forgery('a missing trie node as absence', LACKS, ({ address, value }) => {
  const lie = (proof) => ({ ...proof, accountProof: proof.accountProof.slice(0, -1) })
  return address && BigInt(value) > 0n && { eth_getProof: lie }
})

const slotForgery = (name, edit) => forgery(name, LACKS, ({ value }, answer) => {
  const proof = answer('eth_getProof')
  const fields = proof?.storageProof.length && BigInt(value) > 0n && edit(proof.storageProof[0])
  return fields && { eth_getProof: () => ({ ...proof, storageProof: [{ ...proof.storageProof[0], ...fields }] }) }
})

await slotForgery('a missing storage node as zero', () => ({ proof: [], value: '0x0' }))
await slotForgery("a spread contract's part as absent", ({ part }) => {
  return part && { part: { accountProof: part.accountProof.slice(0, -1) }, proof: [] }
})

// The node's genuine proof would show a zero here.
const latest = items.findLast(({ block }) => block.rules.fork !== 'cancun' && block.number === Number(blockHex))
if (latest) {
  const client = newClient(node)
  const history = '0x0000f90827f1c53a10cb7a02335b175320002935'
  await assert.rejects(client.slot(history, 0, latest.block), { name: 'ProofError', message: /history contract/ })
  assert.equal(toHex(await client.balance(history, latest.block)), await node('eth_getBalance', [history, blockHex]))
  forgeries.push('a slot of the history contract as zero')
}

console.log(JSON.stringify({ checked: items.length, altered, refused, forgeries, values: items.map((i) => i.value) }))
