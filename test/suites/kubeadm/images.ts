/** The images of a node, built by buildah without a registry, as archives for `ctr images import`. */
import { copyFileSync, existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { kubernetesProgram } from '../../kubernetes/support/daemon.js';
import type { Cleanup } from '../../support/cleanup.js';
import { temporaryDirectory } from '../../support/directories.js';
import { repositoryRoot } from '../../support/repository.js';
import { BaseImages, NODE_VERSION } from '../image/base-images.js';
import { IMAGE_PATH } from '../image/build.js';
import { networkSettings, run } from '../image/host.js';

/** Where kubeadm looks for its own images, etcd's among them. */
export const KUBERNETES_REPOSITORY = 'registry.example.com/kubernetes';

const DEBIAN = 'debian:bookworm-slim';
const NODE = `node:${NODE_VERSION}-bookworm-slim`;
const CONTROL_PLANE = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'];
const TRUSTED_FILE = '/run/build-authorities.crt';
/** buildah's own limits are higher than a root without CAP_SYS_RESOURCE may set. */
const LIMITS = ['--ulimit=nofile=4096:4096', '--ulimit=nproc=4096:4096'];

export const kubernetesVersion = (): string =>
  run(kubernetesProgram('kubeadm'), ['version', '--output=short']).trim();

/** The image that kubeadm chooses if its configuration names none. */
export function stockImage(component: 'etcd' | 'pause'): string {
  const config = [`--image-repository=${KUBERNETES_REPOSITORY}`];
  config.push(`--kubernetes-version=${kubernetesVersion()}`);
  const images = run(kubernetesProgram('kubeadm'), ['config', 'images', 'list', ...config]);
  const image = images.split('\n').find((name) => name.includes(`/${component}:`));
  if (image === undefined) throw new Error(`kubeadm lists no ${component}:\n${images}`);
  return image;
}

/** Each method returns the path of an archive. All but kvorum's are kept in a directory and reused. */
export class Images {
  readonly #directory: string;
  readonly #scratch: string;
  readonly #bases: BaseImages;

  constructor(cleanup: Cleanup, directory: string) {
    // The base images depend on the Node that runs this.
    this.#directory = join(directory, `images-${process.version}`);
    mkdirSync(this.#directory, { recursive: true });
    this.#bases = new BaseImages(directory);
    this.#scratch = temporaryDirectory(cleanup);
  }

  /** The control plane, and the image that keeps the namespaces of a pod. */
  kubernetes(): string[] {
    const version = kubernetesVersion();
    const pause = `FROM ${DEBIAN}\nCMD ["sleep", "infinity"]\n`;
    return [
      this.#once(`${KUBERNETES_REPOSITORY}/pause:node`, pause, []),
      ...CONTROL_PLANE.map((name) =>
        this.withPrograms(`${KUBERNETES_REPOSITORY}/${name}:${version}`, [kubernetesProgram(name)]),
      ),
    ];
  }

  /** Debian with programs of this machine. */
  withPrograms(name: string, programs: readonly string[]): string {
    const files = programs.map((path) => basename(path)).join(' ');
    return this.#once(name, `FROM ${DEBIAN}\nCOPY ${files} /usr/local/bin/\n`, programs);
  }

  /** Builds our Dockerfile, with this machine's Node and its way to npm's registry. */
  kvorum(name: string, context = repositoryRoot): string {
    this.#needBase(DEBIAN);
    this.#needBase(NODE);
    const { variables, caBundleFile } = networkSettings();
    const settings = Object.entries(variables).flatMap(([variable, value]) => {
      const [, key] = /^npm_config_(.*)/.exec(variable) ?? [];
      return key === undefined ? [] : [`${key.replaceAll('_', '-')}=${value}`];
    });
    const npmrc = join(this.#scratch, 'npmrc');
    const options = [
      `--build-arg=NODE_VERSION=${NODE_VERSION}`,
      `--volume=${npmrc}:/root/.npmrc:ro`,
    ];
    if (caBundleFile !== undefined) {
      settings.push(`cafile=${TRUSTED_FILE}`);
      options.push(`--volume=${caBundleFile}:${TRUSTED_FILE}:ro`);
    }
    writeFileSync(npmrc, settings.join('\n'));
    return this.#export(name, [...options, context]);
  }

  /** The same for sources that never change. */
  earlierKvorum(name: string, context: string): string {
    return existsSync(this.archiveOf(name)) ? this.archiveOf(name) : this.kvorum(name, context);
  }

  /** Where the archive of an image is, if it has been built. */
  archiveOf(name: string): string {
    return join(this.#directory, `${name.replace(/[/:]/g, '_')}.tar`);
  }

  #once(name: string, dockerfile: string, files: readonly string[]): string {
    if (existsSync(this.archiveOf(name))) return this.archiveOf(name);
    this.#needBase(DEBIAN);
    const context = join(this.#scratch, 'context');
    rmSync(context, { recursive: true, force: true });
    mkdirSync(context);
    for (const path of files) copyFileSync(path, join(context, basename(path)));
    writeFileSync(join(context, 'Dockerfile'), dockerfile);
    return this.#export(name, [context]);
  }

  #needBase(name: string): void {
    if (this.#buildah('images', '--format={{.Name}}:{{.Tag}}').includes(`localhost/${name}`))
      return;
    const file = join(this.#scratch, 'Dockerfile');
    writeFileSync(file, `FROM scratch\nCOPY . /\nENV PATH=${IMAGE_PATH}\n`);
    this.#build(name, [`--file=${file}`, this.#bases.root(name)]);
  }

  #export(name: string, options: readonly string[]): string {
    const archive = this.archiveOf(name);
    this.#build(name, options);
    rmSync(`${archive}.part`, { force: true });
    this.#buildah('push', '--quiet', name, `docker-archive:${archive}.part:${name}`);
    renameSync(`${archive}.part`, archive);
    this.#buildah('rmi', name);
    this.#buildah('rmi', '--prune');
    return archive;
  }

  #build(name: string, options: readonly string[]): void {
    const isolation = ['--isolation=chroot', '--pull-never', ...LIMITS];
    this.#buildah('build', ...isolation, `--tag=${name}`, ...options);
  }

  /** In a mount namespace, so that its mounts and its caches in /var/lib end with it. */
  #buildah(...words: string[]): string {
    const storage = join(this.#directory, 'buildah');
    return run('unshare', [
      '--mount',
      'sh',
      '-c',
      'mount -t tmpfs tmpfs /var/lib && exec "$@"',
      'sh',
      'env',
      `TMPDIR=${this.#scratch}`,
      'buildah',
      '--storage-driver=overlay',
      `--root=${storage}`,
      `--runroot=${storage}-run`,
      ...words,
    ]);
  }
}
