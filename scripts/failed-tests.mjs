// Repeats the failures of a run at its very end, because CI shows only the last lines of the output.
const MAX_LINES = 150;
const MAX_LINES_EACH = 30;
const MAX_LINE_LENGTH = 1000;

export class FailedTests {
  /** The lines of each failure. The first names the test. */
  list = [];
  /** The last lines that each file has written to stderr. */
  #errorOutput = new Map();

  add(file, name, text) {
    const lines = text.split('\n').filter((line) => !/^\s*$|^\s+at .*\bnode:/.test(line));
    const indented = lines.map((line) => `    ${line.slice(0, MAX_LINE_LENGTH)}`);
    this.list.push([`✖ ${file}: ${name}`, ...indented].slice(0, MAX_LINES_EACH));
  }

  /** Collects the failures of `run()` of node:test. */
  listenTo(results, nameOfFile) {
    results.on('test:stderr', ({ file, message }) => {
      const lines = [...(this.#errorOutput.get(file) ?? []), message.trimEnd()];
      this.#errorOutput.set(file, lines.slice(2 - MAX_LINES_EACH));
    });
    results.on('test:fail', ({ file, name, details: { error } }) => {
      if (error.failureType === 'subtestsFailed') return;
      if (name !== file) {
        this.add(nameOfFile(file), name, textOf(error.cause ?? error));
        return;
      }
      const end = error.signal ?? error.exitCode;
      const reason = end === undefined ? error.message : `its process ended with ${end}`;
      const output = this.#errorOutput.get(file) ?? [];
      this.add(nameOfFile(file), 'the whole file', [reason, ...output].join('\n'));
    });
  }

  /** The more tests have failed, the fewer lines each gets. */
  print() {
    const { list } = this;
    if (list.length === 0) return;
    const cutTo = (count) => list.flatMap((lines) => lines.slice(0, count));
    let each = MAX_LINES_EACH;
    while (each > 2 && cutTo(each).length > MAX_LINES) each--;
    console.log(`\n${cutTo(each).slice(0, MAX_LINES).join('\n')}\n\nFailed tests: ${list.length}`);
  }
}

function textOf(error) {
  const { message = String(error), stack = '' } = Object(error);
  return stack.includes(message) ? stack : `${message}\n${stack}`;
}
