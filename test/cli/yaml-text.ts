import type { Result } from '../../src/cli/etcdctl/output/result.js';
import { writeYaml } from '../../src/cli/etcdctl/output/yaml.js';

/** All that `-w yaml` prints of a result. */
export function toYaml(result: Result): string {
  let text = '';
  writeYaml(result, (piece) => {
    text += piece;
  });
  return text;
}
