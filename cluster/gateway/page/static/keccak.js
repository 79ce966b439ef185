// Keccak-256, which browsers lack. Every address that is shown needs one, so the node isn't asked for it.
//
// The state is 25 lanes of 64 bits. Lane x + 5y is kept as two halves, because BigInt would be many times slower.

const RATE_BYTES = 136;
const HASH_BYTES = 32;
const ROUNDS = 24;

/** The steps ρ and π, as [from, to, rotation] for each lane. */
const MOVES = [[0, 0, 0]];
for (let step = 1, [x, y] = [1, 0]; step < 25; step++) {
  const from = x + 5 * y;
  [x, y] = [y, (2 * x + 3 * y) % 5];
  MOVES.push([from, x + 5 * y, ((step * (step + 1)) / 2) % 64]);
}

/** The constants of the step ι, as [low, high]. A linear feedback shift register makes their bits. */
const CONSTANTS = [];
for (let round = 0, register = 1; round < ROUNDS; round++) {
  const halves = [0, 0];
  for (const place of [0, 1, 3, 7, 15, 31, 63]) {
    halves[place >> 5] |= (register & 1) << (place & 31);
    register = (register << 1) ^ (register & 0x80 ? 0x171 : 0);
  }
  CONSTANTS.push(halves);
}

/** The hash of a text in UTF-8, as 0x and 64 digits. */
export const hashOfText = (text) => keccak(new TextEncoder().encode(text));

/** The hash of some bytes, as 0x and 64 digits. */
export function keccak(bytes) {
  const padded = new Uint8Array((Math.floor(bytes.length / RATE_BYTES) + 1) * RATE_BYTES);
  padded.set(bytes);
  padded[bytes.length] = 0x01;
  padded[padded.length - 1] |= 0x80;
  const halves = [new Int32Array(25), new Int32Array(25)];
  for (let index = 0; index < padded.length; index++) {
    const place = index % RATE_BYTES;
    halves[(place >> 2) & 1][place >> 3] ^= padded[index] << (8 * (place & 3));
    if (place === RATE_BYTES - 1) permute(...halves);
  }
  const byteAt = (place) => (halves[(place >> 2) & 1][place >> 3] >>> (8 * (place & 3))) & 0xff;
  return `0x${Array.from({ length: HASH_BYTES }, (_, place) => byteAt(place).toString(16).padStart(2, "0")).join("")}`;
}

/** One half of a rotated lane. */
function rotated(own, other, bits) {
  if (bits >= 32) return rotated(other, own, bits - 32);
  return bits ? (own << bits) | (other >>> (32 - bits)) : own;
}

function permute(low, high) {
  const [movedLow, movedHigh] = [new Int32Array(25), new Int32Array(25)];
  const [sumLow, sumHigh] = [new Int32Array(5), new Int32Array(5)];
  for (const constant of CONSTANTS) {
    for (let x = 0; x < 5; x++) {
      sumLow[x] = low[x] ^ low[x + 5] ^ low[x + 10] ^ low[x + 15] ^ low[x + 20];
      sumHigh[x] = high[x] ^ high[x + 5] ^ high[x + 10] ^ high[x + 15] ^ high[x + 20];
    }
    for (const [from, to, bits] of MOVES) {
      const left = (from + 4) % 5;
      const right = (from + 1) % 5;
      const mixedLow = low[from] ^ sumLow[left] ^ rotated(sumLow[right], sumHigh[right], 1); // θ
      const mixedHigh = high[from] ^ sumHigh[left] ^ rotated(sumHigh[right], sumLow[right], 1);
      movedLow[to] = rotated(mixedLow, mixedHigh, bits);
      movedHigh[to] = rotated(mixedHigh, mixedLow, bits);
    }
    for (let lane = 0; lane < 25; lane++) {
      const next = lane - (lane % 5) + ((lane + 1) % 5);
      const afterNext = lane - (lane % 5) + ((lane + 2) % 5);
      low[lane] = movedLow[lane] ^ (~movedLow[next] & movedLow[afterNext]); // χ
      high[lane] = movedHigh[lane] ^ (~movedHigh[next] & movedHigh[afterNext]);
    }
    low[0] ^= constant[0];
    high[0] ^= constant[1];
  }
}
