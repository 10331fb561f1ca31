// A reporter for node:test that writes one line of JSON for each test that has ended.
import { readFileSync } from 'node:fs';
import { inspect } from 'node:util';

/** The last line is this word and the CPU time. A process that exits between two tests does not write it. */
export const END = 'end';

export default async function* report(events) {
  for await (const { type, data } of events) {
    const result = resultOf(type, data);
    if (result !== undefined) yield `${JSON.stringify({ name: data.name, ...result })}\n`;
  }
  yield `${END} ${cpuSeconds()}\n`;
}

/** Of this process and, on Linux, of those that it has started and that have ended. */
function cpuSeconds() {
  const { user, system } = process.cpuUsage();
  const own = (user + system) / 1e6;
  if (process.platform !== 'linux') return own;
  // proc_pid_stat(5): cutime and cstime are fields 16 and 17, in hundredths of a second.
  const fields = readFileSync('/proc/self/stat', 'latin1').split(') ').at(-1).split(' ');
  return own + (Number(fields[13]) + Number(fields[14])) / 100;
}

function resultOf(type, data) {
  if (type === 'test:fail') {
    const { error } = data.details;
    if (error.failureType === 'subtestsFailed') return undefined;
    return { outcome: 'failed', text: textOf(error.cause ?? error) };
  }
  if (type !== 'test:pass') return undefined;
  const reason = data.skip ?? data.todo ?? false;
  if (reason !== false) return { outcome: 'skipped', text: String(reason) };
  return data.details.type === 'suite' ? undefined : { outcome: 'passed' };
}

function textOf(error) {
  const { message = inspect(error), stack = '' } = Object(error);
  return stack.includes(message) ? stack : `${message}\n${stack}`;
}
