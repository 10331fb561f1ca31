import { CommandError, EXIT } from '../../framework/exit.js';
import type { WritePiece } from './pieces.js';
import type { Result } from './result.js';

/** Writes a result in one format. */
export type Printer = (result: Result, write: WritePiece) => void;

/**
 * The printer for the format of `--write-out`. Only that one is loaded.
 * @throws CommandError for an unknown format
 */
export async function createPrinter(format: string, hex: boolean): Promise<Printer> {
  switch (format) {
    case 'simple': {
      const { writeSimple } = await import('./simple.js');
      return (result, write) => writeSimple(result, hex, write);
    }
    case 'json': {
      const { writeJson } = await import('./json.js');
      return (result, write) => writeJson(result, hex, write);
    }
    case 'fields': {
      const { writeFields } = await import('./fields.js');
      return (result, write) => writeFields(result, hex, write);
    }
    case 'protobuf':
      return (await import('./protobuf.js')).writeProtobuf;
    case 'yaml':
      return (await import('./yaml.js')).writeYaml;
    case 'table': {
      const { toTable } = await import('./table.js');
      return (result, write) => write(toTable(result));
    }
    default:
      throw new CommandError(EXIT.badFeature, 'unsupported output format');
  }
}
