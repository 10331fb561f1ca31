/** Random damage to encoded values. */
import type { Dice } from '../../support/dice.js';
import { der } from './mint.js';

/** Tags, lengths and characters at which parsers decide something. */
const TELLING = [
  ...Buffer.from('00010203040506131e1f30317f8081828687a0a1ff', 'hex'),
  ...Buffer.from('.@:/%*"\\ -\n'),
];

export function damageBytes(dice: Dice, bytes: Buffer): Buffer {
  const at = dice.below(bytes.length + 1);
  const splice = (count: number, ...added: number[]): Buffer =>
    Buffer.concat([bytes.subarray(0, at), Buffer.of(...added), bytes.subarray(at + count)]);
  return dice.oneOf([
    () => splice(1, dice.oneOf(TELLING)),
    () => splice(1, (bytes[at] ?? 0) ^ (1 << dice.below(8))),
    () => splice(0, dice.oneOf(TELLING)),
    () => splice(1),
    () => splice(bytes.length),
  ])();
}

/** Damages one element at some depth. The lengths around it stay right, so a parser gets there. */
export function damageDer(dice: Dice, bytes: Buffer): Buffer {
  const elements = elementsOf(bytes);
  if (elements.length === 0 || dice.below(12) === 0) return damageBytes(dice, bytes);
  const chosen = dice.oneOf(elements);
  const { tag, content, whole } = chosen;
  const changed =
    dice.below(5) > 0
      ? der(tag, damageDer(dice, content))
      : dice.oneOf([
          Buffer.alloc(0),
          Buffer.concat([whole, whole]),
          der(tag),
          der(dice.oneOf(TELLING), content),
          Buffer.concat([Buffer.of(tag, 0x82, content.length >> 8, content.length), content]),
        ]);
  return Buffer.concat(elements.map((element) => (element === chosen ? changed : element.whole)));
}

/** None, unless the bytes consist of whole elements. */
function elementsOf(bytes: Buffer): { tag: number; content: Buffer; whole: Buffer }[] {
  const elements = [];
  for (let rest = bytes; rest.length > 0;) {
    const [tag = 0, first = 0, second = 0, third = 0] = rest;
    const start = first === 0x82 ? 4 : first === 0x81 ? 3 : 2;
    const end = start + (first === 0x82 ? second * 256 + third : first === 0x81 ? second : first);
    if (end > rest.length) return [];
    elements.push({ tag, content: rest.subarray(start, end), whole: rest.subarray(0, end) });
    rest = rest.subarray(end);
  }
  return elements;
}
