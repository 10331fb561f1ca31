/** Examples in Markdown, as the manual has them; CONTRIBUTING.md explains how they are written. */

/** A command and what it must print; undefined where nothing is promised. */
export interface Step {
  readonly command: string;
  readonly expected: readonly string[] | undefined;
}

export interface Example {
  /** The nearest heading above. */
  readonly heading: string;
  readonly steps: readonly Step[];
  /** A program that the reader saves, for a later step to run. */
  readonly file: { readonly name: string; readonly text: string } | undefined;
  /** Why it is left out, from a comment `<!-- not run: … -->` above the block. */
  readonly obstacle: string | undefined;
}

const BLOCK =
  /^(?:<!-- (?<mark>not run|run instead): (?<note>.*) -->\n)?```(?:sh|[jt]s\n\/\/ (?<name>\S+))\n(?<text>[\s\S]*?)^```$|^#+ (?<heading>.*)$/gm;

/**
 * All blocks marked `sh`, and those marked `js` or `ts` that begin with the name of a file. A comment
 * `<!-- run instead: … -->` above one replaces its commands.
 */
export function examplesOf(markdown: string): Example[] {
  const examples: Example[] = [];
  let lastHeading = '';
  for (const { groups = {} } of markdown.matchAll(BLOCK)) {
    const { heading, mark, note = '', name, text = '' } = groups;
    if (heading !== undefined) lastHeading = heading;
    else if (name !== undefined) {
      const file = { name, text };
      examples.push({ heading: lastHeading, steps: [], file, obstacle: undefined });
    } else {
      const obstacle = mark === 'not run' ? note : undefined;
      const steps = stepsOf(mark === 'run instead' ? note : text);
      examples.push({ heading: lastHeading, steps, file: undefined, obstacle });
    }
  }
  return examples;
}

function stepsOf(text: string): Step[] {
  const steps: { command: string; expected: string[] | undefined }[] = [];
  let current: (typeof steps)[number] | undefined;
  // A here-document belongs to its command.
  for (const [line] of text
    .replaceAll('\\\n', ' ')
    .matchAll(/^.*<<'?END'?\n[\s\S]*?^END$|^.*$/gm)) {
    if (line === '') current = undefined;
    else if (!line.startsWith('#')) {
      current = { command: line.replace(/\s+#.*$/, ''), expected: undefined };
      steps.push(current);
    } else if (current !== undefined) {
      current.expected ??= [];
      current.expected.push(line.slice(2));
    }
  }
  return steps;
}

/** The tests name their endpoints by URL and with longer ports, which widens the columns of a table. */
const withoutLayout = (line: string): string =>
  /^[┌│├└]/.test(line) ? line.replace('http://', '').replace(/([─ ])\1+/g, '$1') : line;

/** Whether the lines are those expected, in any order: what runs in the background writes when it likes. */
export function isAsExpected(lines: readonly string[], expected: readonly string[]): boolean {
  const left = lines.map(withoutLayout);
  for (const pattern of expected.filter((line) => line !== '…').map(withoutLayout)) {
    const parts = pattern.split('…').map((part) => part.replace(/[.*+?^${}()|[\]\\]/g, '\\$&'));
    const index = left.findIndex((line) => new RegExp(`^${parts.join('.*')}$`).test(line));
    if (index < 0) return false;
    left.splice(index, 1);
  }
  return left.length === 0 || expected.includes('…');
}
