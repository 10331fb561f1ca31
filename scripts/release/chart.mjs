// Packs the Helm chart. With IMAGE set, the chart names that image and installs without values.
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { withFolder } from './programs.mjs';
import { read, root } from './release.mjs';

export async function makeChart({ image = '', version, chartFile }, programs) {
  await withFolder((folder) => {
    const chart = join(folder, 'kvorum');
    cpSync(join(root, 'deploy', 'helm'), chart, { recursive: true });
    const values = read('deploy/helm/values.yaml').replace(
      'repository: ""',
      `repository: "${image}"`,
    );
    writeFileSync(join(chart, 'values.yaml'), values);
    programs.run(['helm', 'package', chart, `--destination=${folder}`]);
    cpSync(join(folder, `kvorum-${version}.tgz`), chartFile);
  });
}
