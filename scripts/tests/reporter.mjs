// A reporter for node:test that writes one line of JSON for each test that has ended.
import { inspect } from 'node:util';

/** The last line. A process that exits between two tests does not write it. */
export const END = 'end';

export default async function* report(events) {
  for await (const { type, data } of events) {
    const result = resultOf(type, data);
    if (result !== undefined) yield `${JSON.stringify({ name: data.name, ...result })}\n`;
  }
  yield `${END}\n`;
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
