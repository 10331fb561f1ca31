import { toDocument } from '../../../kubernetes/index.js';
import { Event_EventType, type KeyValue } from '../../../proto/generated/mvccpb.js';
import { CommandError, EXIT } from '../../framework/exit.js';
import type { ObjectChoices } from '../object-options.js';
import { quoteVisibly } from './columns.js';
import type { WritePiece } from './pieces.js';
import type { Result } from './result.js';

/** `--write-out=yaml`: a document for each key, with Kubernetes objects as in `kubectl get -o yaml`. */
export function writeYaml(result: Result, write: WritePiece): void {
  switch (result.kind) {
    case 'get': {
      const { response, objects } = result;
      for (const [at, pair] of response.kvs.entries())
        write(`${at > 0 ? '---\n' : ''}${document('', pair, objects)}`);
      return;
    }
    case 'watch': {
      const { response, objects } = result;
      // A watch prints one document after the other, so each starts with its separator line.
      for (const { type, kv, prevKv } of response.events) {
        if (prevKv !== undefined) write(`---\n${document('BEFORE ', prevKv, objects)}`);
        if (kv !== undefined) write(`---\n${event(type, kv, objects)}`);
      }
      return;
    }
    default:
      throw new CommandError(EXIT.badFeature, 'yaml not supported as output format');
  }
}

function event(type: Event_EventType, pair: KeyValue, choices?: ObjectChoices): string {
  if (type === Event_EventType.DELETE) return `# DELETE ${keyText(pair.key)}\n`;
  return document('PUT ', pair, choices);
}

const LEAST: ObjectChoices = { showsSecrets: false, showsManagedFields: false };

function document(word: string, pair: KeyValue, choices = LEAST): string {
  const { modRevision } = pair;
  const key = pair.key.toString('latin1');
  const { notes, text, isMasked } = toDocument(pair.value, { ...choices, modRevision, key });
  const hint = isMasked ? ['Data is masked; --show-secrets shows it.'] : [];
  const comments = [`${word}${keyText(pair.key)}`, ...notes, ...hint];
  return `${comments.map((comment) => `# ${comment}\n`).join('')}${text}`;
}

const PLAIN_KEY = /^(?!")[\x21-\x7e]+$/;

/** A key with unusual characters is quoted, and never contains a line break. */
function keyText(key: Buffer): string {
  const text = key.toString('latin1');
  return PLAIN_KEY.test(text) ? text : quoteVisibly(key);
}
