// What an archive or an image must do before it is kept.
import { setTimeout } from 'node:timers/promises';

/** A start takes a second. Each question also waits for etcdctl's own time-out. */
const MAX_QUESTIONS = 20;

async function untilHealthy(execute) {
  for (let question = 1; ; question++) {
    try {
      return execute('etcdctl', 'endpoint', 'health');
    } catch (error) {
      if (question === MAX_QUESTIONS) throw error;
      await setTimeout(500);
    }
  }
}

/** `execute(program, ...args)` runs a program beside a member that is starting, and returns its output. */
export async function tryFirstUse({ version, commit }, execute) {
  const expect = (text, ...command) => {
    const output = execute(...command);
    if (output.includes(text)) return;
    throw new Error(`${command.join(' ')} should print "${text}", but printed:\n${output}`);
  };
  expect(`kvorum ${version},`, 'kvorum', 'version');
  expect(`Git SHA: ${commit?.slice(0, 7) ?? 'unknown'}`, 'etcd', '--version');
  expect('etcdutl version', 'etcdutl', 'version');
  await untilHealthy(execute);
  expect('OK', 'etcdctl', 'put', 'greeting', 'hello');
  expect('hello', 'etcdctl', 'get', 'greeting');
}
