// Prints which certificates the example light client accepts, and the next producer that it reads in some root blocks.
// The argument is a file with {chain, quorum, certificates: {name: certificate}, blocks: [hex …]}.

import { readFileSync } from 'node:fs'
import { checkCertificate, readBlock } from './light-client.mjs'

const { chain, quorum, certificates = {}, blocks = [] } = JSON.parse(readFileSync(process.argv[2]))
const accepted = []
for (const [name, certificate] of Object.entries(certificates)) {
  await checkCertificate(chain, certificate, quorum).then(() => accepted.push(name), () => {})
}
const producers = blocks.map((hex) => readBlock(Buffer.from(hex, 'hex')).next.producer)
console.log(JSON.stringify({ accepted, producers }))
