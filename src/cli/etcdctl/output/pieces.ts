import { bytesOfText } from '../../../base/byte-text.js';

/** Takes the next piece of the output. No printer builds the whole: a string cannot be longer than 512 MiB. */
export type WritePiece = (piece: Uint8Array | string) => void;

/** What a pipe holds on Linux. Smaller writes cost more system calls, larger ones only memory. */
export const BLOCK_BYTES = 64 * 1024;

/** Gives what `produce` writes to `write` in blocks. `write` waits for a slow reader, and so `produce` does. */
export function writeInBlocks(write: WritePiece, produce: (write: WritePiece) => void): void {
  let pieces: Uint8Array[] = [];
  let text = '';
  let length = 0;
  const endText = (): void => {
    if (text !== '') pieces.push(bytesOfText(text));
    text = '';
  };
  const flush = (): void => {
    endText();
    if (length > 0) write((pieces.length === 1 ? pieces[0] : undefined) ?? Buffer.concat(pieces));
    pieces = [];
    length = 0;
  };
  produce((piece) => {
    if (piece.length >= BLOCK_BYTES) flush();
    if (typeof piece === 'string') text += piece;
    else {
      endText();
      pieces.push(piece);
    }
    length += piece.length;
    if (length >= BLOCK_BYTES) flush();
  });
  flush();
}
