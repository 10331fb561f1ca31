/** What etcdctl is given: input on stdin is taken whole or refused, and endpoints in any spelling. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { type CommandResult, runCommand } from '../support/command.js';
import { startMember } from '../support/member.js';
import { requireProgram } from '../support/programs.js';
import { repositoryRoot } from '../support/repository.js';

const ETCDCTL = join(repositoryRoot, 'bin', 'etcdctl');

test('a transaction that cannot be taken whole changes nothing', async (t) => {
  const endpoints = `--endpoints=${(await startMember(t)).clientUrl}`;
  const run = (stdin: string, ...args: string[]) =>
    runCommand(process.execPath, [ETCDCTL, endpoints, ...args], { stdin });
  const cases = {
    '\nput t two words\n\n\n': /too many words; put text with spaces in quotes/,
    '\nput t x\ndel a b c\n\n\n': /del a b c \(too many words/,
    '\nput t "open\n\n\n': /a quote is not closed/,
    'mod("t") = "0" && mod("u") = "5"\n\nput t x\n\n\n': /one comparison a line/,
    '\nput t x\n': /EOF: .* each end with an empty line/,
    '\nput t x\n\n\nput u y\n': /text after the transaction: put u y/,
  };
  for (const [stdin, cause] of Object.entries(cases)) {
    const { exitCode, stderr } = await run(stdin, 'txn');
    assert.match(stderr, cause);
    assert.equal(exitCode, 3);
  }
  const whole = 'mod("t") = "0"\r\n\r\nput t "two words"\r\nget t\r\n\r\n\r\n\r\n';
  assert.equal((await run(whole, 'txn')).stdout, 'SUCCESS\n\nOK\n\nt\ntwo words\n');
});

test('a transaction may have comments, and keys and values that look like them', async (t) => {
  const endpoints = `--endpoints=${(await startMember(t)).clientUrl}`;
  const stdin = `mod("a") = "0"; // new\n\nput a 1 # 'tis why\nput -- #b #2\nput c "3 # 4";\nget # d\n\n\n# end\nexit\n`;
  assert.deepEqual(await runCommand(process.execPath, [ETCDCTL, endpoints, 'txn'], { stdin }), {
    stdout: 'SUCCESS\n\nOK\n\nOK\n\nOK\n\n#b\n#2\na\n1\nc\n3 # 4\n',
    stderr: "Warning: ignored: # ' tis why\nWarning: ignored: ;\nWarning: ignored: exit\n",
    exitCode: 0,
  });
});

test('an endpoint may be spelled as for the stock etcdctl', async (t) => {
  const stock = requireProgram(t, 'etcdctl');
  if (stock === undefined) return;
  const { clientPort: port } = await startMember(t);
  for (const endpoint of [
    `HTTP://127.0.0.1:${port}`,
    `http://u:p@127.0.0.1:${port}/v3?a#b`,
    `:${port}`,
    `http://localhost:${port}?a`,
    `[::ffff:127.0.0.1]:0${port}`,
  ]) {
    const args = [`--endpoints=${endpoint}`, '--dial-timeout=20s', 'put', 'k', 'v'];
    const results: CommandResult[] = await Promise.all([
      runCommand(stock, args),
      runCommand(process.execPath, [ETCDCTL, ...args]),
    ]);
    assert.deepEqual(
      results.map(({ stdout }) => stdout),
      ['OK\n', 'OK\n'],
      endpoint,
    );
  }
});
