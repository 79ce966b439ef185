// Prints which certificates the example light client accepts, and the next producer that it reads in some root blocks.
// For those that begin with an appointment by `quorum`, it prints the number that it accepts, or null.
// The argument is a file with {chain, quorum, certificates: {name: certificate}, blocks: [hex …]}.

import { readFileSync } from 'node:fs'
import { checkAppointment, checkCertificate, readBlock } from './light-client.mjs'

const { chain, quorum, certificates = {}, blocks = [] } = JSON.parse(readFileSync(process.argv[2]))
const accepted = []
for (const [name, certificate] of Object.entries(certificates)) {
  await checkCertificate(chain, certificate, quorum).then(() => accepted.push(name), () => {})
}
const read = blocks.map((hex) => readBlock(Buffer.from(hex, 'hex')))
const producers = read.map((block) => block.next.producer)
const appointments = await Promise.all(read.map((block) => checkAppointment(chain, block, quorum).catch(() => null)))
console.log(JSON.stringify({ accepted, producers, appointments }))
