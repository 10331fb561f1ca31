import assert from 'node:assert/strict';
import { test } from 'node:test';
import { draw } from '../../src/cli/etcdctl/output/table.js';
import { columnLines } from './columns.js';

const LAYOUTS = {
  boxed: (header: string[]) => `Verdict: fine\n${draw({ header, rows: [header] })}`,
  plain: (header: string[]) => `${header.join('  ')}\n`,
};

for (const [name, layout] of Object.entries(LAYOUTS)) {
  test(`in a ${name} table, only a new last column keeps the recorded surface`, () => {
    const promised = columnLines('list', layout(['NAME', 'DB SIZE']));
    const keeps = (...header: string[]): boolean =>
      promised.every((line) => columnLines('list', layout(header)).includes(line));
    assert.equal(keeps('NAME', 'DB SIZE', 'NEW'), true);
    assert.equal(keeps('NEW', 'NAME', 'DB SIZE'), false);
    assert.equal(keeps('NAME', 'NEW', 'DB SIZE'), false);
    assert.equal(keeps('DB SIZE', 'NAME'), false);
    assert.equal(keeps('NAME', 'SIZE'), false);
  });
}
