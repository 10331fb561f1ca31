// The notes and the checksums on the page of a release.
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { downloadsOf, read } from './release.mjs';

function changesOf({ version, source, tag }) {
  const sections = read('CHANGELOG.md').split(/^## /m);
  const section = sections.find((text) => text.split(/\s/, 1)[0] === version);
  const changes = section?.replace(/.*/, '').trim();
  if (!changes) throw new Error(`CHANGELOG.md has no text under "## ${version}"`);
  // Links to files of the repository must work from another page.
  return source ? changes.replace(/\]\((?!\w+:|#)/g, `](${source}/blob/${tag}/`) : changes;
}

export function writeNotes(release) {
  const { version, image, kubeadmTag, charts } = release;
  const lines = [changesOf(release), '', '**Install**', '', `- \`npm install kvorum@${version}\``];
  if (image) {
    lines.push(
      `- The image \`${image}:${version}\`; for kubeadm, its tag \`${kubeadmTag}\``,
      `- \`helm install db ${charts}/kvorum --version ${version}\``,
    );
  }
  writeFileSync(release.notesFile, `${lines.join('\n')}\n`);
}

/** Lists the downloads that are in the directory, for `sha256sum --check`. */
export function writeChecksums(release) {
  const digestOf = (path) => createHash('sha256').update(readFileSync(path)).digest('hex');
  const lines = downloadsOf(release)
    .filter(existsSync)
    .map((path) => `${digestOf(path)}  ${basename(path)}\n`);
  writeFileSync(release.checksumsFile, lines.join(''));
}
