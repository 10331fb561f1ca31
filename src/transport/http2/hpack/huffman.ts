/** The Huffman code of HPACK (RFC 7541 §5.2 and appendix B). */

/** The string is not valid Huffman code. */
export class HuffmanError extends Error {
  override readonly name = 'HuffmanError';
}

/**
 * The length of each symbol's code in bits; the last one is EOS. The code is canonical (shorter codes first,
 * equal lengths in the order of the symbols), so the lengths define it completely.
 */
// biome-ignore format: a table of 16 columns
export const CODE_LENGTHS = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28,
  28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 28,
  6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6,
  5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10,
  13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
  7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6,
  15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5,
  6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28,
  20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23,
  24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24,
  22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23,
  21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23,
  26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25,
  19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27,
  20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23,
  26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26,
  30,
];
const EOS = 256;

/**
 * The decoder is a state machine that processes four bits at a time. A state is one of the 256 inner nodes of
 * the code tree. A transition contains the next state in bits 0–7, the symbol in bits 8–15, and flags above
 * them.
 */
interface Machine {
  readonly transitions: Uint32Array;
  /** Whether a string may end in a state: at most seven bits in, all of them ones (§5.2). */
  readonly mayEnd: Uint8Array;
}

const EMITS = 1 << 16;
const FAILS = 1 << 17;
const STATES = 256;

/** Built for the first string: not all processes meet one. */
let machine: Machine | undefined;

function buildMachine(): Machine {
  const oneBit = oneBitTransitions();
  const mayEnd = new Uint8Array(STATES);
  mayEnd[0] = 1;
  for (let state = 0, ones = 1; ones <= 7; ones++) {
    state = (oneBit[state * 2 + 1] as number) & 0xff;
    mayEnd[state] = 1;
  }
  return { transitions: twice(twice(oneBit, 1), 2), mayEnd };
}

/**
 * The code tree, level by level: of the places on a level, those on the left are the symbols of that length, in their
 * order, and the others inner nodes.
 */
function oneBitTransitions(): Uint32Array {
  const transitions = new Uint32Array(STATES * 2);
  const symbols = [...CODE_LENGTHS.keys()].sort(
    (a, b) => (CODE_LENGTHS[a] as number) - (CODE_LENGTHS[b] as number) || a - b,
  );
  let leaves = 0;
  let states = 1;
  let bits = 0;
  let endOfLevel = 0;
  for (let place = 0; place < transitions.length; place++) {
    if (place === endOfLevel * 2) {
      endOfLevel = states;
      bits++;
    }
    const symbol = symbols[leaves] as number;
    if (CODE_LENGTHS[symbol] !== bits) {
      transitions[place] = states++;
      continue;
    }
    transitions[place] = symbol === EOS ? FAILS : EMITS | (symbol << 8);
    leaves++;
  }
  return transitions;
}

/**
 * Transitions for twice as many bits. Every code has at least five bits, so two steps emit at most
 * one symbol.
 */
function twice(steps: Uint32Array, bits: number): Uint32Array {
  const inputs = 1 << bits;
  const transitions = new Uint32Array(steps.length * inputs);
  for (let at = 0; at < steps.length; at++) {
    const first = steps[at] as number;
    const next = (first & 0xff) << bits;
    for (let input = 0; input < inputs; input++) {
      transitions[at * inputs + input] = (first & ~0xff) | (steps[next + input] as number);
    }
  }
  return transitions;
}

/** A buffer for decoded strings. It is large enough for the shortest codes, which have five bits. */
let scratch: Buffer = Buffer.allocUnsafeSlow(4096);

/**
 * Decodes `bytes[start, end)` to a latin1 string. Throws {@link HuffmanError} if it contains EOS, or if the
 * padding has more than seven bits or bits other than ones (RFC 7541 §5.2).
 */
export function decodeHuffman(bytes: Uint8Array, start: number, end: number): string {
  const capacity = Math.ceil(((end - start) * 8) / 5);
  if (capacity > scratch.length) scratch = Buffer.allocUnsafeSlow(capacity);
  const output = scratch;
  machine ??= buildMachine();
  const { transitions, mayEnd } = machine;
  let length = 0;
  let state = 0;
  // Two table look-ups per byte. Flags are collected and checked after the loop, which is faster.
  let flags = 0;
  for (let at = start; at < end; at++) {
    const byte = bytes[at] as number;
    const high = transitions[state * 16 + (byte >> 4)] as number;
    flags |= high;
    if ((high & EMITS) !== 0) output[length++] = (high >> 8) & 0xff;
    const low = transitions[(high & 0xff) * 16 + (byte & 15)] as number;
    flags |= low;
    if ((low & EMITS) !== 0) output[length++] = (low >> 8) & 0xff;
    state = low & 0xff;
  }
  if ((flags & FAILS) !== 0) throw new HuffmanError('the end-of-string symbol inside a string');
  if (mayEnd[state] !== 1) throw new HuffmanError('invalid padding');
  return output.toString('latin1', 0, length);
}
