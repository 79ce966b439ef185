// A light client for QuarkParsec. It trusts one block hash, and checks all else that a node answers.
// L1 to L4 are the steps of docs/internals/specification/light-client.md.
// Bytes are lower-case hexadecimal strings, as in viem.
//   const client = new LightClient(httpRequest('http://127.0.0.1:8545'), { hash: hashOfBlock1 })
//   const wei = await client.balance(address, await client.block())
import { existsSync, realpathSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { inflateSync } from 'node:zlib'
import {
  concat, fromRlp, hexToString, isAddress, keccak256, pad, recoverMessageAddress, sha256, size, toHex, toRlp,
} from 'viem'

const MAX_PAGES = 1024 // Without a bound, whoever has a signing key could keep the client busy for ever.
const ANCHOR_MAX_ALONE = 256 // After a later anchor, reading all headers back to block 0 would take too long.
const HALF_ORDER = 0x7fffffffffffffffffffffffffffffff5d576e7357a4501ddfe92f46681b20a0n
const EMPTY_TRIE = keccak256('0x80')
const NO_ACCOUNT = { balance: 0n, storageRoot: EMPTY_TRIE, spread: false }
const HISTORY = '0x0000f90827f1c53a10cb7a02335b175320002935'
const ROLE_LISTS = ['0x0200000000000000000000000000000000000000', '0x0200000000000000000000000000000000000002']
const LABEL = /^[A-Za-z0-9]([A-Za-z0-9 ._-]{0,30}[A-Za-z0-9.])?$/

/** The node's answer proves nothing. If `pending` is true, a block isn't signed yet, and asking again may help. */
export class ProofError extends Error {
  name = 'ProofError'
}

function check(condition, message, pending = false) {
  if (!condition) throw Object.assign(new ProofError(message), { pending })
  return true
}

/** Runs steps that read answers. An answer of the wrong shape may break any of them, and then proves nothing. */
const guarded = (steps) => steps().catch((cause) => {
  throw cause instanceof ProofError ? cause : new ProofError(`malformed answer: ${cause.message}`, { cause })
})

// Bytes and numbers. What reads a part of an answer checks its form.
const isBytes = (value) => typeof value === 'string' && /^0x[0-9a-f]*$/i.test(value) && value.length % 2 === 0
const expect = (condition, what) => check(condition, `malformed answer: expected ${what}`)
const bytes = (hex, n) => expect(isBytes(hex) && (!n || size(hex) === n), `${n ?? 'hex'} bytes`) && hex.toLowerCase()
const quantity = (hex) => expect(typeof hex === 'string' && /^0x[0-9a-f]{1,13}$/i.test(hex), 'a number') && +hex
const list = (value, max = Infinity) => expect(Array.isArray(value) && value.length <= max, 'a bounded list') && value
const base64 = (text) => expect(typeof text === 'string', 'Base64') && Buffer.from(text, 'base64')
const cut = (hex, from, to = Infinity) => `0x${hex.slice(2 + 2 * from, 2 + 2 * to)}`
const big = (hex) => (hex === '0x' ? 0n : BigInt(bytes(hex)))
const int = (hex) => quantity(toHex(big(hex)))
const minimal = (number) => (number ? pad(toHex(number), { size: (toHex(number).length - 1) >> 1 }) : '0x')

function decode(hex) {
  const value = fromRlp(bytes(hex))
  return expect(toRlp(value) === hex.toLowerCase(), 'the shortest RLP') && value
}

/** Checks what the caller has passed. A mistake there is a TypeError, and never the node's fault. */
function argument(value, length, name) {
  if (!isBytes(value) || size(value) !== length) throw new TypeError(`${name} must be 0x and ${2 * length} digits`)
  if (length === 20 && !isAddress(value)) throw new TypeError(`${value} has a wrong checksum (EIP-55)`)
  return value.toLowerCase()
}

function slotBytes(slot) {
  if (!/^(0x[0-9a-f]+|\d+)$/i.test(slot) || BigInt(slot) >> 256n) throw new TypeError('a slot is a 256-bit number')
  return toHex(BigInt(slot), { size: 32 })
}

/** The trie node for pairs of (hex key, value) whose keys agree before index `at`. No key is another's prefix. */
function trieNode(pairs, at) {
  const path = (nibbles, flags) => `0x${nibbles.length % 2 ? flags + 1 : `${flags}0`}${nibbles}`
  const child = (node, encoded = toRlp(node)) => (size(encoded) < 32 ? node : keccak256(encoded))
  const [first, value] = pairs[0]
  if (pairs.length === 1) return [path(first.slice(at), 2), value]
  const end = [...first].findIndex((nibble, i) => i >= at && pairs.some(([key]) => key[i] !== nibble))
  if (end > at) return [path(first.slice(at, end), 0), child(trieNode(pairs, end))]
  const groups = [...'0123456789abcdef'].map((nibble) => pairs.filter(([key]) => key[at] === nibble))
  return [...groups.map((group) => (group.length ? child(trieNode(group, at + 1)) : '0x')), '0x']
}

const trieRoot = (pairs) => (pairs.length ? keccak256(toRlp(trieNode(pairs, 2))) : EMPTY_TRIE)
const listRoot = (items) => trieRoot(items.map((item, index) => [toRlp(minimal(index)), bytes(item)]))

/** The value of a key in a secure trie, or null if the nodes show that there is none. */
export function lookup(root, key, nodes) {
  if (root === EMPTY_TRIE) return null
  const byHash = new Map(list(nodes).map((node) => [keccak256(bytes(node)), node]))
  let path = keccak256(key).slice(2)
  for (let child = root; child !== '0x'; ) {
    check(Array.isArray(child) || byHash.has(child), `the proof lacks the trie node ${child}`)
    const node = Array.isArray(child) ? child : decode(byHash.get(child))
    const isBranch = node.length === 17 && path !== ''
    expect(isBranch || (node.length === 2 && /^0x(00.|1|20|3)/.test(node[0])), 'a trie node')
    const flags = isBranch ? 0 : Number(node[0][2])
    const nibbles = isBranch ? path[0] : node[0].slice(flags % 2 ? 3 : 4)
    if (flags >= 2) return path === nibbles ? bytes(node[1]) : null
    if (!path.startsWith(nibbles)) return null
    child = node[isBranch ? parseInt(nibbles, 16) : 1]
    path = path.slice(nibbles.length)
  }
  return null
}

// Root blocks and their rules
function readHeader(fields) {
  check(list(fields).length === 21, 'a header must have 21 fields')
  const [parentHash, , , stateRoot, transactionsRoot, receiptsRoot] = fields.map((field) => bytes(field))
  const [hash, number, timestamp] = [keccak256(toRlp(fields)), int(fields[8]), int(fields[11])]
  return { hash, number, timestamp, parentHash, stateRoot, transactionsRoot, receiptsRoot, mixHash: fields[13] }
}

/** Divides rules, or a change, into the positional fields and a map of the named ones. */
function splitFields(fields) {
  const isNamed = (item) => Array.isArray(item) && item.length === 2 && isBytes(item[0]) && size(item[0]) !== 20
  const start = list(fields).some(isNamed) ? fields.findIndex(isNamed) : fields.length
  return [fields.slice(0, start), new Map(fields.slice(start).map(([name, value]) => [hexToString(name), value]))]
}

const optionalAddress = (field = '0x') => (field === '0x' ? null : bytes(field, 20))
// Labels are checked because one with "; " could swallow the next member in an appointment's text.
const readLabel = (hex) => expect(LABEL.test(hexToString(hex)), "a member's label") && hexToString(hex)
const readMembers = (field) => list(field, 64).map(([address, label, approver]) => (
  { address: bytes(address, 20), label: readLabel(label), approver: approver && bytes(approver, 20) }
))
const memberText = (members) => members.map(({ address, label, approver }) => (
  `${address} ${label}${approver ? ` (approver ${approver})` : ''}`
)).join('; ')
const sameQuorum = (a, b) => a.threshold === b.threshold && memberText(a.members) === memberText(b.members)

function readRules(fields) {
  const [positional, named] = splitFields(fields)
  const number = (name) => int(named.get(name) ?? '0x')
  check(number('revision') <= 7, `the rules have revision ${number('revision')}: upgrade this client`)
  const members = readMembers(named.get('members') ?? [])
  const quorum = { since: number('members_since'), members, threshold: number('threshold') }
  const [producer, owner] = [optionalAddress(positional[9]), optionalAddress(positional[10])]
  const [since, fork, appointment] = [int(positional[0]), hexToString(positional[1]), bytes(positional[11] ?? '0x')]
  return { since, fork, producer, owner, appointment, quorum, revision: number('revision') }
}

/** The producer, the owner and the quorum that the block after this one is due to have. */
function nextRules(number, { producer, owner, quorum }, changes) {
  const [positional, named] = splitFields(list(changes)[0] ?? ['0x'])
  if (big(positional[0]) !== BigInt(number + 1)) return { producer, owner, quorum }
  producer = optionalAddress(positional[8]) ?? producer
  const members = named.has('members') ? readMembers(named.get('members')) : quorum.members
  const threshold = named.has('threshold') ? int(named.get('threshold')) : quorum.threshold
  if (sameQuorum({ members, threshold }, quorum)) {
    return { producer, owner: optionalAddress(positional[9]) ?? owner, quorum }
  }
  return { producer, owner: null, quorum: { since: number + 1, members, threshold } }
}

/** The state root that the header of a root block with these fields must have. */
export const stateRootOf = ([, , fees, supply, , , summaries, rules, changes]) => trieRoot([
  ...summaries.map((summary, shard) => [toHex(shard, { size: 4 }), keccak256(bytes(summary[1]))]),
  [toHex('fees'), toRlp(fees)],
  [toHex('supply'), toRlp(supply)],
  [toHex('summaries'), keccak256(toRlp(summaries))],
  [toHex('rules'), keccak256(toRlp([rules, changes]))],
].map(([key, value]) => [keccak256(key), value]))

/** Reads a root block. Its hash then vouches for the result, but nothing shows yet that the hash is the chain's. */
export function readBlock(buffer) {
  const fields = list(decode(`0x${buffer.toString('hex')}`))
  check(fields.length === 9, 'a root block must have nine fields; block 0 and others without rules are not supported')
  const [header, count] = [readHeader(fields[0]), list(fields[6], 256).length]
  check(count === int(fields[1]) && count > 0 && (count & (count - 1)) === 0, 'the shard count is wrong')
  check(stateRootOf(fields) === header.stateRoot, `block ${header.number} doesn't match its state root`)
  const rules = readRules(fields[7])
  const shardRoots = fields[6].map((summary) => bytes(fromRlp(summary[1])[3], 32))
  return { ...header, rules, next: nextRules(header.number, rules, fields[8]), shardRoots }
}

/** Decodes a signed range into [[root block …], [], block signature]. */
export function unpackRange(text) {
  const data = inflateSync(base64(text), { maxOutputLength: 32 << 20 })
  let at = 0
  const take = (length) => expect(at + length <= data.length, 'a longer range') && data.subarray(at, (at += length))
  const number = (length) => take(length).readUIntBE(0, length)
  const binary = (form) => expect(form >= 0xc4 && form <= 0xc6, 'binary data') && take(number(1 << (form - 0xc4)))
  const count = (form) => (form === 0xdc ? number(2) : expect(form >> 4 === 9, 'an array') && form & 15)
  const binaries = () => Array.from({ length: count(number(1)) }, () => binary(number(1)))
  expect(count(number(1)) === 3, 'a range of three parts')
  const range = [binaries(), binaries(), binary(number(1))]
  return expect(at === data.length && range[0].length >= 1 && range[0].length <= 2048, '1 to 2,048 blocks') && range
}

// Signatures
async function signerOf(message, signature) {
  const [s, v] = [big(cut(bytes(signature, 65), 32, 64)), int(cut(signature, 64))]
  check((v === 27 || v === 28) && s <= HALF_ORDER, 'a signature is not in its canonical form')
  return (await recoverMessageAddress({ message, signature })).toLowerCase()
}

/** Each signature must be of one of the `messages`, by one of the `addresses`. */
async function checkThreshold(what, messages, signatures, addresses, threshold) {
  check(list(signatures, 64).length >= Math.max(threshold, 1), `${what} has too few signatures`)
  const signers = new Set()
  for (const signature of signatures) {
    const candidates = await Promise.all(messages.map((message) => signerOf(message, signature)))
    const signer = candidates.find((address) => addresses.includes(address))
    check(signer, `${what} is signed by a stranger`)
    check(!signers.has(signer), `${what} has a repeated signer`)
    signers.add(signer)
  }
}

const isAppointed = ({ number, rules }) => rules.since === number && rules.appointment !== '0x'

/** Checks the appointment with which a block begins, and gives its number. `others` is the new quorum, if any. */
export async function checkAppointment(chain, { number, parentHash, rules }, quorum, others) {
  const { producer, appointment, revision } = rules
  const count = Math.floor(size(appointment) / 65)
  const tail = cut(appointment, 65 * count)
  const limit = Math.min(2 ** 32 + (revision >= 6 ? 1024 * number : 0), 2 ** 52)
  expect(big(tail) < limit && !tail.startsWith('0x00') && tail !== '0x01', "an appointment's number")
  const signatures = Array.from({ length: count }, (_, i) => cut(appointment, 65 * i, 65 * i + 65))
  const text = `${chain}: after block ${number - 1}, ${parentHash}, ${producer} produces`
  const numbered = tail === '0x' ? text : `${text}, appointment ${int(tail)}`
  const head = others && `${numbered}, and ${others.threshold} of`
  const messages = [others ? `${head} these members sign: ${memberText(others.members)}` : numbered]
  if (revision >= 5 && messages[0].length > 1024) {
    const hash = sha256(toHex(messages[0])).slice(2)
    messages.push(`${head} ${others.members.length} members sign. SHA-256 of the whole appointment: ${hash}`)
  }
  const approvers = quorum.members.map(({ address, approver }) => approver ?? address)
  await checkThreshold('the appointment', messages, signatures, approvers, quorum.threshold)
  return int(tail) || 1
}

/** Checks an answer of qp_getCertificate. `chain` is "QuarkParsec chain <genesis hash>". */
export async function checkCertificate(chain, certificate, quorum) {
  const [number, hash] = [quantity(certificate.number), bytes(certificate.hash, 32)]
  check(quantity(certificate.membersSince) === quorum.since, 'the certificate is of other members')
  const message = `${chain}, members of block ${quorum.since}: checked block ${number}, ${hash}`
  const addresses = quorum.members.map(({ address }) => address)
  await checkThreshold('the certificate', [message], certificate.signatures, addresses, quorum.threshold)
  return { number, hash }
}

/** Reads a signed range, and gives its blocks and its signer. */
async function readRange(chain, text) {
  const [buffers, , signature] = unpackRange(text)
  const blocks = buffers.map(readBlock)
  check(blocks.every((block, i) => !i || block.parentHash === blocks[i - 1].hash), 'a signed range has a gap')
  const [{ number, hash }, signed] = [blocks.at(-1), bytes(toHex(signature), 106)]
  check(int(cut(signed, 0, 8)) === number && cut(signed, 8, 40) === hash, 'the signature is of another block')
  const message = `${chain}: block ${number} is ${hash}, demand ${signature[40]}`
  return { blocks, signer: await signerOf(message, cut(signed, 41)) }
}

/** Checks one change of the members against the former quorum, and adds the new one. */
async function changeQuorum(state, block, certificate) {
  const [chain, former] = [state.chain, state.quorums.at(-1)]
  let { appointments } = state
  const { quorum } = certificate ? block.next : block.rules
  check(block.number >= former.since, 'the changes of the members are out of order')
  if (certificate) {
    const { number, hash } = await checkCertificate(chain, certificate, former)
    check(number === block.number && hash === block.hash, "a boundary has another block's certificate")
  } else {
    check(isAppointed(block), 'a change of the members has neither a certificate nor an appointment')
    appointments = await checkAppointment(chain, block, former, quorum)
    check(appointments >= state.appointments, 'a later appointment has replaced this one')
  }
  check(quorum.since === block.number + (certificate ? 1 : 0) && !sameQuorum(quorum, former), 'no members change')
  state.quorums.push(quorum)
  state.appointments = appointments
}

/** The entry of an address in the shard of a key, or null. The client chooses the shard, and never the node. */
function entryOf(block, address, nodes, key = int(cut(address, 16))) {
  const value = lookup(block.shardRoots[key % block.shardRoots.length], address, nodes)
  if (value === null) return null
  const [, balance, storageRoot, , shardKey, spread] = decode(value)
  return { balance: big(balance), storageRoot, key: int(shardKey), spread: spread === '0x01' }
}

export class LightClient {
  #request
  #anchor
  #state
  #queue = Promise.resolve()

  /** `request(method, params)` gives the result of a JSON-RPC call, or throws. It must bound its own time.
   *  Without the `genesis` hash, the client finds it by reading the headers from the anchor back to block 0. */
  constructor(request, { hash, number = 1, genesis }) {
    if (!Number.isSafeInteger(number) || number < 1) throw new TypeError("the anchor's number must be 1 or more")
    this.#request = request
    this.#anchor = { number, hash: argument(hash, 32, "the anchor's hash") }
    if (genesis !== undefined) this.#anchor.genesis = argument(genesis, 32, 'the genesis hash')
    else if (number > ANCHOR_MAX_ALONE) throw new TypeError('such a late anchor needs the genesis hash, too')
  }

  /** Proves a block, or without a number the newest that the node admits to. */
  async block(number) {
    if (number !== undefined && !(Number.isSafeInteger(number) && number >= 0)) throw new TypeError('bad block')
    const result = this.#queue.then(() => guarded(() => this.#prove(number)))
    this.#queue = result.catch(() => {}) // One proof at a time, because the steps change the state.
    return result
  }

  /** The proved receipt: `{ blockNumber, blockHash, index, status, gasUsed, logs }`. */
  async receipt(hash) {
    hash = argument(hash, 32, "a transaction's hash")
    return guarded(async () => {
      const block = await this.block(quantity((await this.#call('eth_getTransactionReceipt', hash)).blockNumber))
      const items = list(decode(await this.#call('debug_getRawBlock', toHex(block.number)))[1])
      const transactions = items.map((item) => (Array.isArray(item) ? toRlp(item) : item))
      check(listRoot(transactions) === block.transactionsRoot, "the transactions don't match the block")
      const index = transactions.findIndex((transaction) => keccak256(transaction) === hash)
      check(index >= 0, `the transaction isn't in block ${block.number}`)
      const receipts = list(await this.#call('debug_getRawReceipts', toHex(block.number)))
      check(listRoot(receipts) === block.receiptsRoot, "the receipts don't match the block")
      const read = (i) => decode(int(cut(receipts[i], 0, 1)) < 0xc0 ? cut(receipts[i], 1) : receipts[i])
      const [status, cumulativeGas, , rawLogs] = read(index)
      const gasUsed = int(cumulativeGas) - (index ? int(read(index - 1)[1]) : 0)
      const logs = rawLogs.map(([address, topics, data]) => ({ address, topics, data }))
      return { blockNumber: block.number, blockHash: block.hash, index, status: int(status), gasUsed, logs }
    })
  }

  /** The balance in wei. Here and below, `block` is a result of `block()`, and by default the newest. */
  async balance(address, block) {
    return this.#withAccount(argument(address, 20, 'an address'), [], block, (account) => account.balance)
  }

  /** The word in a storage slot, as 32 bytes. */
  async slot(address, slotNumber, block) {
    const [contract, slot] = [argument(address, 20, 'an address'), slotBytes(slotNumber)]
    return this.#withAccount(contract, [slot], block, (holder, proved, { storageProof: [item] }) => {
      check(contract !== HISTORY || proved.rules.fork === 'cancun', "the history contract's slots can't be proved")
      if (holder.spread) {
        const last = ROLE_LISTS.includes(contract) ? slot : keccak256(concat([contract, slot]))
        const part = concat([cut(keccak256(concat([toHex('spread'), contract])), 0, 19), cut(last, 31)])
        holder = entryOf(proved, part, item?.part?.accountProof) ?? NO_ACCOUNT
      }
      return pad(decode(lookup(holder.storageRoot, slot, item?.proof) ?? '0x80'))
    })
  }

  async #withAccount(address, slots, block, use) {
    if (block !== undefined && !block?.shardRoots) throw new TypeError('the block must be a result of block()')
    block ??= await this.block()
    return guarded(async () => {
      const proof = await this.#call('eth_getProof', address, slots, toHex(block.number))
      const home = entryOf(block, address, (proof.home ?? proof).accountProof) // It may be foreign: use only its key.
      const entry = home && entryOf(block, address, proof.accountProof, home.key)
      return use(entry && entry.key === home.key ? entry : NO_ACCOUNT, block, proof)
    })
  }

  async #call(method, ...params) {
    const result = await (async () => this.#request(method, params))().catch((cause) => {
      throw new ProofError(`${method} failed: ${cause?.cause?.message ?? cause?.message}`, { cause })
    })
    const pending = method === 'qp_getCertificate' || method === 'qp_getSignedRoot'
    return check(result != null, `the node has no answer to ${method}(${params})`, pending) && result
  }

  /** Goes back from a trusted hash of block `number`, and gives header `first`, the last that it reads. */
  async #headerBefore(first, { number, hash }) {
    for (; ; number--) {
      const header = readHeader(decode(await this.#call('debug_getRawHeader', toHex(number))))
      check(header.hash === hash && header.number === number, `header ${number} isn't in the proved chain`)
      if (number <= first) return header
      hash = header.parentHash
    }
  }

  /** Gives block `number`, which is the trusted block or one before it. */
  async #ancestor(number, trusted) {
    const hash = number < trusted.number ? (await this.#headerBefore(number + 1, trusted)).parentHash : trusted.hash
    const block = readBlock(base64(await this.#call('qp_getRootBlock', toHex(number))))
    return check(block.hash === hash && block.number === number, `block ${number} lacks the trusted hash`) && block
  }

  /** L1. `chain` is how every signed text begins. */
  async #start() {
    const anchor = await this.#ancestor(this.#anchor.number, this.#anchor)
    const { producer, owner, quorum } = anchor.next
    check(producer, 'the anchor block names no producer: choose a later one')
    const parent = { number: anchor.number - 1, hash: anchor.parentHash }
    const chain = `QuarkParsec chain ${this.#anchor.genesis ?? (await this.#headerBefore(0, parent)).mixHash}`
    const producers = [{ since: anchor.number + 1, address: producer }]
    const quorums = quorum.members.length ? [quorum] : []
    return { anchor, chain, producers, owner, last: anchor.number, appointments: 0, quorums, seen: 0, place: 0 }
  }

  /** L2. The state changes only after all checks of a succession, so a false answer leaves nothing behind. */
  async #followProducers(state) {
    for (let pages = 0; !state.quorums.length; pages++) {
      check(pages < MAX_PAGES, 'too many successions: choose a later anchor')
      const page = list(await this.#call('qp_getProducers', toHex(state.last)), 16)
      for (const text of page) {
        const { blocks: [block, ...more], signer } = await readRange(state.chain, text)
        check(!more.length && block.number > state.last, 'the successions are out of order')
        check(!block.rules.quorum.members.length, 'the node has hidden the coming of the members')
        const producer = isAppointed(block) ? block.rules.producer : state.producers.at(-1).address
        check(signer === producer, `succession ${block.number} isn't signed by its producer`)
        if (isAppointed(block)) {
          const owner = { members: [{ address: state.owner }], threshold: 1 }
          const count = await checkAppointment(state.chain, block, owner)
          check(count >= state.appointments, 'a later appointment has replaced this one')
          state.appointments = count
          state.producers.push({ since: block.number, address: producer })
        }
        state.producers.push({ since: block.number + 1, address: block.next.producer })
        Object.assign(state, { owner: block.next.owner, last: block.number })
        if (block.next.quorum.members.length) return void state.quorums.push(block.next.quorum)
      }
      if (page.length < 16) return
    }
  }

  /** L3. `place` orders the changes, of which one block can have two: an appointment, and then a boundary. */
  async #followMembers(state) {
    for (let pages = 0; check(pages < MAX_PAGES, 'too many changes of the members'); pages++) {
      const page = list(await this.#call('qp_getMemberChanges', toHex(state.seen)), 16)
      for (const { block: text, certificate } of page) {
        const block = readBlock(base64(text))
        const place = 2 * block.number + (certificate ? 1 : 0)
        check(place > state.place, 'the changes of the members are out of order')
        if (block.number > state.anchor.number) await changeQuorum(state, block, certificate)
        Object.assign(state, { place, seen: state.seen + 1 })
      }
      if (page.length < 16) return
    }
  }

  /** L4. */
  async #prove(number) {
    const state = (this.#state ??= await this.#start())
    const { anchor, chain, producers, quorums } = state
    if (number === undefined || number > anchor.number) await this.#followProducers(state)
    if (quorums.length) number ??= quantity((await this.#call('qp_getCertificate', 'finalized')).number)
    number ??= quantity(await this.#call('eth_blockNumber'))
    if (number <= anchor.number) return number === anchor.number ? anchor : this.#ancestor(number, anchor)

    for (let retried = false; !quorums.length || number < quorums[0].since; retried = true) {
      const { blocks: [block], signer } = await readRange(chain, await this.#call('qp_getSignedRoot', toHex(number)))
      check(block.number === number, `the signed range doesn't begin with block ${number}`)
      if (signer === producers.findLast(({ since }) => since <= number).address) {
        return check(!block.rules.quorum.members.length, 'the node has hidden the coming of the members') && block
      }
      check(!retried, `block ${number} isn't signed by its producer, or the genesis hash is wrong`)
      await this.#followProducers(state) // A handover may just have happened.
    }

    const certificate = await this.#call('qp_getCertificate', toHex(number))
    check(quantity(certificate.number) >= number, `the certificate is of a block before ${number}`)
    await this.#followMembers(state)
    const quorum = quorums.findLast(({ since }) => since <= quantity(certificate.number))
    return this.#ancestor(number, await checkCertificate(chain, certificate, quorum))
  }
}

/** A `request` function for a URL, with bounds on the time and the size of each answer. */
export const httpRequest = (url) => async (method, params) => {
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })
  const options = { method: 'POST', headers: { 'content-type': 'application/json' }, body, redirect: 'error' }
  const response = await fetch(url, { ...options, signal: AbortSignal.timeout(30_000) })
  check(response.ok, `HTTP status ${response.status}`)
  const chunks = []
  let length = 0
  for await (const chunk of response.body) {
    check((length += chunk.length) <= 128 << 20, 'the answer is too long')
    chunks.push(chunk)
  }
  const { result, error } = JSON.parse(Buffer.concat(chunks))
  return check(!error, `the node says ${JSON.stringify(error)}`) && result
}

const USAGE = `usage: node light-client.mjs URL ANCHOR_HASH receipt HASH | balance ADDRESS | slot ADDRESS SLOT
       [--anchor-block NUMBER] [--genesis HASH]`

async function main() {
  const options = { 'anchor-block': { type: 'string', default: '1' }, genesis: { type: 'string' } }
  const { values, positionals: [url, hash, command, ...args] } = parseArgs({ options, allowPositionals: true })
  if ({ receipt: 1, balance: 1, slot: 2 }[command] !== args.length) throw new TypeError('wrong arguments')
  if (!/^https?:\/\/./.test(url)) throw new TypeError('the URL must begin with http:// or https://')
  const client = new LightClient(httpRequest(url), { hash, number: +values['anchor-block'], genesis: values.genesis })
  for (let tries = 1; ; tries++) {
    try {
      const value = await client[command](...args)
      return console.log(command === 'receipt' ? JSON.stringify(value) : String(value))
    } catch (error) {
      if (!error.pending || tries === 20) throw error
      await new Promise((resolve) => setTimeout(resolve, 250))
    }
  }
}

if (existsSync(process.argv[1] ?? '') && realpathSync(process.argv[1]) === realpathSync(new URL(import.meta.url))) {
  await main().catch((error) => {
    if (!(error instanceof ProofError || error instanceof TypeError)) throw error
    console.error(error instanceof ProofError ? `not proved: ${error.message}` : `${error.message}\n${USAGE}`)
    process.exitCode = error instanceof ProofError ? 1 : 2
  })
}
