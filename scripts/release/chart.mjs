// Packs the Helm chart. With IMAGE set, the chart names that image and installs without values.
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { withDirectory } from './programs.mjs';
import { read, root } from './release.mjs';

export async function makeChart({ image = '', version, chartFile }, programs) {
  await withDirectory((directory) => {
    const chart = join(directory, 'kvorum');
    cpSync(join(root, 'deploy', 'helm'), chart, { recursive: true });
    const values = read('deploy/helm/values.yaml').replace(
      'repository: ""',
      `repository: "${image}"`,
    );
    writeFileSync(join(chart, 'values.yaml'), values);
    programs.run(['helm', 'package', chart, `--destination=${directory}`]);
    cpSync(join(directory, `kvorum-${version}.tgz`), chartFile);
  });
}
