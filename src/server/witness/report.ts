/** What a member with `--witness-url` tells the other one. Safety never rests on it. */
export interface Report {
  readonly appliedIndex: number;
  /** Its `WitnessUse` at that index; empty and 0 if it has none. */
  readonly lineage: string;
  readonly epoch: number;
  /** Whether its own look at the witness has shown a problem. */
  readonly isTroubled: boolean;
}

export function encodeReport({ appliedIndex, lineage, epoch, isTroubled }: Report): string {
  return `applied=${appliedIndex}&lineage=${lineage}&epoch=${epoch}&troubled=${isTroubled}`;
}

export function decodeReport(text: string): Report {
  const fields = new URLSearchParams(text);
  return {
    appliedIndex: Number(fields.get('applied')),
    lineage: fields.get('lineage') ?? '',
    epoch: Number(fields.get('epoch')),
    isTroubled: fields.get('troubled') === 'true',
  };
}
