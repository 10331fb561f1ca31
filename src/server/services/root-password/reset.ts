/**
 * `etcdutl reset-root-password`. Whoever can write into a member's directory controls its data
 * anyway. So a file there proves the right to reset, and no port is involved.
 *
 * 1. The command puts a request with the hash into the directory.
 * 2. The running member removes it durably, so it acts at most once.
 * 3. The member proposes an ordinary change of the password, and writes the result to a file.
 *
 * A request expires with its command's timeout, so a request left by a killed command does no harm
 * later.
 */
import { hashPassword, ROOT } from '../../../auth/index.js';
import type { Clock } from '../../../base/clock.js';
import { errorText } from '../../../base/errors.js';
import { layoutOf, type MemberLayout } from '../../../base/layout.js';
import type { Random } from '../../../base/random.js';
import { type Disk, readWholeFile } from '../../../storage/disk.js';
import { writeSmallFile } from '../../../storage/write-blocks.js';
import type { RootPasswordDependencies } from './initial.js';

const MEMBER_LOOK_MS = 1000;
const COMMAND_LOOK_MS = 100;
/** Request and answer are one short line each. */
const MAX_FILE_BYTES = 4096;
/** Its id, when it expires, and the hash. */
const REQUEST = /^(\w+) (\d+) (\$2a\$\d\d\$[./\w]{53})$/;
const DONE = 'done';

type MemberParts = Omit<RootPasswordDependencies, 'driver' | 'reads'>;

export interface ResetOptions {
  readonly dataDir: string;
  readonly password: string;
  readonly bcryptCost: number;
  /** 0: no limit. */
  readonly timeoutMs: number;
  /** Makes a file readable for the member. */
  readonly handOver: (path: string) => Promise<void>;
}

const readText = async (disk: Disk, path: string): Promise<string> =>
  Buffer.from(await readWholeFile(disk, path, MAX_FILE_BYTES)).toString();

/** The command's side. @throws Error that says whether the password may have changed */
export async function resetRootPassword(
  { dataDir, password, bcryptCost, timeoutMs, handOver }: ResetOptions,
  { disk, clock, random }: { readonly disk: Disk; readonly clock: Clock; readonly random: Random },
): Promise<void> {
  const { backendPath, passwordRequest, passwordAnswer } = layoutOf(dataDir);
  if (!(await disk.exists(backendPath)))
    throw new Error(`${dataDir} is not the data directory of a member of kvorum`);
  const id = random.bytes(8).toString('hex');
  const hash = hashPassword(password, bcryptCost, random);
  const endUnixMs = timeoutMs ? Math.ceil(clock.unixMs() + timeoutMs) : Number.MAX_SAFE_INTEGER;
  const draft = `${passwordRequest}-${id}`;
  await writeSmallFile(disk, draft, `${id} ${endUnixMs} ${hash}`);
  await handOver(draft);
  await disk.rename(draft, passwordRequest);
  while (clock.unixMs() < endUnixMs) {
    await new Promise<void>((resolve) => clock.setTimeout(resolve, COMMAND_LOOK_MS));
    const answer = await readText(disk, passwordAnswer).catch(() => '');
    if (!answer.startsWith(id)) continue;
    await disk.removeTree(passwordAnswer);
    if (answer === `${id} ${DONE}`) return;
    throw new Error(answer.slice(id.length + 1));
  }
  await disk.remove(passwordRequest).catch(() => {
    throw new Error(unconfirmed('the member has not answered'));
  });
  throw new Error(
    `no member has taken the request, so nothing has changed: the member of ${dataDir} must run. ` +
      'If authentication is off, use "etcdctl user passwd root"',
  );
}

const unconfirmed = (reason: string): string =>
  `${reason}, so the password may or may not change: repeat this when the cluster has a quorum`;

/** The member's side. It ends when the member stops. */
export async function answerResets(dataDir: string, member: MemberParts): Promise<void> {
  const { auth, disk, logger, scope } = member;
  const layout = layoutOf(dataDir);
  let reported = '';
  while (!scope.isClosed) {
    try {
      await scope.sleep(MEMBER_LOOK_MS);
      if (auth.isEnabled && (await disk.exists(layout.passwordRequest))) await take(layout, member);
      reported = '';
    } catch (failure) {
      const error = errorText(failure);
      if (!scope.isClosed && error !== reported)
        logger.warn("cannot answer a request to reset root's password", { error });
      reported = error;
    }
  }
}

async function take(layout: MemberLayout, member: MemberParts): Promise<void> {
  const { disk, scope } = member;
  const [, id, endUnixMs, hash] = REQUEST.exec(await readText(disk, layout.passwordRequest)) ?? [];
  await disk.remove(layout.passwordRequest);
  await disk.syncDirectory(layout.memberDirectory);
  if (hash === undefined) throw new Error('it is not from "etcdutl reset-root-password"');
  if (scope.unixMs() > Number(endUnixMs)) throw new Error('it has expired');
  const result = await change(hash, member);
  if (!scope.isClosed) await writeSmallFile(disk, layout.passwordAnswer, `${id} ${result}`);
}

async function change(
  hash: string,
  { auth, logger, random, requests }: MemberParts,
): Promise<string> {
  if (auth.user(ROOT)?.options?.noPassword === true)
    return 'root was added with --no-password, and cannot have one: use a client certificate with the common name root';
  logger.warn("resetting root's password, as a file in the data directory requests");
  return await requests.setRootPassword(hash, random.bytes(16).toString('hex')).then(
    () => DONE,
    (error: unknown) => unconfirmed(errorText(error)),
  );
}
